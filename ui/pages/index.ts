/** The list of all pages, in the order of the menu. The browser loads a page when the user opens it. */
import type { ComponentType } from 'preact'
import type { RouteName } from '../data/api.ts'
import type { IconName } from '../parts/icon.tsx'

export interface PageDefinition {
  /** Its entry in the menu. Without one, `under` names the page whose entry is marked. */
  readonly menu?: { section: 'Data' | 'Insight' | 'Operations'; title: string; icon: IconName }
  readonly under?: string
  /** The parameters that say what the page shows. When one changes, the page begins with a fresh state. */
  readonly identity?: readonly string[]
  /** The page exists only if the broker has this route. */
  readonly needs?: RouteName
  /** The port of the service that it shows. The menu leaves the page out while that is off. */
  readonly service?: string
  load(): Promise<{ default: ComponentType }>
}

/** The pages by their path after `#/`. */
export const PAGES: Readonly<Record<string, PageDefinition>> = {
  '': {
    menu: { section: 'Data', title: 'Overview', icon: 'overview' },
    load: () => import('./overview/overview.tsx'),
  },
  topics: {
    menu: { section: 'Data', title: 'Topics', icon: 'topics' },
    load: () => import('./topics/list.tsx'),
  },
  topic: { under: 'topics', identity: ['name'], load: () => import('./topics/topic.tsx') },
  records: {
    menu: { section: 'Data', title: 'Records', icon: 'records' },
    identity: ['topic'],
    load: () => import('./records/index.tsx'),
  },
  groups: {
    menu: { section: 'Data', title: 'Groups', icon: 'groups' },
    load: () => import('./groups/list.tsx'),
  },
  group: { under: 'groups', identity: ['name'], load: () => import('./groups/group.tsx') },
  subscriptions: {
    menu: { section: 'Data', title: 'Subscriptions', icon: 'subscriptions' },
    service: 'events',
    load: () => import('./subscriptions/list.tsx'),
  },
  subscription: {
    under: 'subscriptions',
    identity: ['name'],
    load: () => import('./subscriptions/subscription.tsx'),
  },
  schemas: {
    menu: { section: 'Data', title: 'Schemas', icon: 'schemas' },
    service: 'schemas',
    load: () => import('./schemas/subjects.tsx'),
  },
  subject: { under: 'schemas', identity: ['name'], load: () => import('./schemas/subject.tsx') },
  keys: {
    menu: { section: 'Data', title: 'Keys', icon: 'keys' },
    service: 'kv',
    load: () => import('./keys/keys.tsx'),
  },
  buckets: {
    menu: { section: 'Data', title: 'Buckets', icon: 'buckets' },
    service: 's3',
    load: () => import('./buckets/list.tsx'),
  },
  bucket: { under: 'buckets', identity: ['name'], load: () => import('./buckets/bucket.tsx') },
  volumes: {
    menu: { section: 'Data', title: 'Volumes', icon: 'volumes' },
    service: 'volumes',
    load: async () => ({ default: (await import('./exports.tsx')).Volumes }),
  },
  files: {
    menu: { section: 'Data', title: 'File systems', icon: 'folder' },
    service: 'files',
    load: async () => ({ default: (await import('./exports.tsx')).FileSystems }),
  },
  rebalances: {
    menu: { section: 'Insight', title: 'Rebalances', icon: 'rebalances' },
    identity: ['group'],
    load: () => import('./rebalances/index.tsx'),
  },
  raft: {
    menu: { section: 'Insight', title: 'Raft', icon: 'raft' },
    load: () => import('./raft/raft.tsx'),
  },
  storage: {
    menu: { section: 'Insight', title: 'Storage', icon: 'storage' },
    load: () => import('./storage/storage.tsx'),
  },
  record: {
    under: 'records',
    identity: ['topic', 'partition', 'offset'],
    load: () => import('./record/index.tsx'),
  },
  clients: {
    menu: { section: 'Insight', title: 'Clients', icon: 'clients' },
    load: () => import('./clients.tsx'),
  },
  refusals: {
    menu: { section: 'Insight', title: 'Denied requests', icon: 'refusals' },
    load: () => import('./refusals/refusals.tsx'),
  },
  cluster: {
    menu: { section: 'Operations', title: 'Cluster', icon: 'cluster' },
    load: () => import('./cluster/cluster.tsx'),
  },
  access: {
    menu: { section: 'Operations', title: 'Access', icon: 'access' },
    load: () => import('./access/access.tsx'),
  },
  faults: {
    menu: { section: 'Operations', title: 'Faults', icon: 'faults' },
    needs: 'GET /faults',
    load: () => import('./faults/index.tsx'),
  },
}
