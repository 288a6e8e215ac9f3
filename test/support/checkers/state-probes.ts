/**
 * Creates each kind of state in a broker or a cluster, as its clients would, and finds out later which of its
 * parts are there. The later broker may be another one, so a probe remembers nothing but
 * `StateFixture.notes`.
 */
import { S3 } from '@aws-sdk/client-s3'
import { expect } from 'vitest'
import { NodeRandom } from '../../../src/base/node/node-random.ts'
import { nodeWorld } from '../../../src/base/node/node-world.ts'
import { parseAddress } from '../../../src/client/address.ts'
import { createAccessKey, listAccessKeys } from '../../../src/client/admin/access-keys.ts'
import { createAcls, findAcls } from '../../../src/client/admin/acls.ts'
import { type AdminConfigResource, alterConfigs, describeConfigs } from '../../../src/client/admin/configs.ts'
import { createToken, listTokens } from '../../../src/client/admin/delegation-tokens.ts'
import { describeProducers } from '../../../src/client/admin/producers.ts'
import { alterQuotas, findQuotas } from '../../../src/client/admin/quotas.ts'
import { listTransactions } from '../../../src/client/admin/transactions.ts'
import { listUsers, setPassword } from '../../../src/client/admin/users.ts'
import { errorOf } from '../../../src/client/error-response.ts'
import { commitOffsets } from '../../../src/client/group-offsets.ts'
import { requireOffsets } from '../../../src/client/offsets.ts'
import { LEVEL_FEATURE } from '../../../src/cluster/metadata/feature-level.ts'
import type { STATE_KINDS } from '../../../src/embedded/reset/kinds.ts'
import { ApiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { DescribeCluster } from '../../../src/protocol/messages/describe-cluster.ts'
import { DescribeQuorum } from '../../../src/protocol/messages/describe-quorum.ts'
import { Fetch } from '../../../src/protocol/messages/fetch.ts'
import { InitProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { JoinGroup } from '../../../src/protocol/messages/join-group.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { SyncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../../src/security/acl.ts'
import { ConsumerMember, QueueMember, StreamsMember } from '../clients/heartbeat-member.ts'
import { NbdClient } from '../clients/nbd-client.ts'
import { NfsClient } from '../clients/nfs-client.ts'
import { TransactionalClient } from '../clients/transactional-client.ts'
import { openLiveSink } from '../fakes/live-sink.ts'
import type { StateFixture } from '../fixtures/state-fixture.ts'

/** Whether a kind is there, or each of its parts. */
type Found = boolean | Record<string, boolean>

interface Probe {
  /** The entries in the broker's own lists that hold this state. */
  readonly sources?: readonly string[]
  create(fixture: StateFixture): Promise<unknown>
  find(fixture: StateFixture): Promise<Found> | Found
}

const ORDERS = { topic: 'orders', partition: 0 }
const PATTERN = { resourceType: ResourceType.TOPIC, resourceName: 't', patternType: PatternType.LITERAL }
const RIGHT = {
  principal: 'User:ann',
  host: '*',
  operation: AclOperation.READ,
  permission: AclPermission.ALLOW,
}
const EARLIEST_LOCAL = -4
const SOON = { interval: 20 }

/** The probes, in an order in which none disturbs a later one. */
export const PROBES: Record<(typeof STATE_KINDS)[number]['name'], Probe> = {
  'injected faults and killed brokers': {
    create: async ({ broker }) =>
      broker.faults.error('DescribeCluster', 'UNKNOWN_SERVER_ERROR', { clientId: 'faulty' }),
    find: async ({ client }) =>
      (await client.request(DescribeCluster, 0, { includeClusterAuthorizedOperations: false }, 'faulty'))
        .errorCode !== 0,
  },
  'changed settings of brokers and groups': {
    sources: ['record CONFIG', 'settings BROKER', 'settings GROUP'],
    ...joined({
      brokers: setting({ type: 'broker', name: '' }, 'message.max.bytes', '77777'),
      groups: setting({ type: 'group', name: 'live' }, 'consumer.session.timeout.ms', '47000'),
    }),
  },
  'subscriptions to client metrics': {
    sources: ['settings CLIENT_METRICS'],
    ...setting({ type: 'client-metrics', name: 'all' }, 'interval.ms', '7000'),
  },
  'log levels': {
    sources: ['settings BROKER_LOGGER'],
    ...setting({ type: 'broker-logger', name: '1' }, 'loggerhead', 'DEBUG'),
  },
  quotas: {
    sources: ['record CLIENT_QUOTA'],
    create: ({ admin }) =>
      alterQuotas(admin, [{ type: 'user', name: 'ann' }], new Map([['producer_byte_rate', 1]])),
    find: async ({ admin }) => (await findQuotas(admin, [])).length > 0,
  },
  'users and passwords': {
    sources: ['record SCRAM_CREDENTIAL', 'record LOGOUTS', 'record REVOCATIONS'],
    create: ({ admin }) => setPassword(admin, 'ann', 'secret', new NodeRandom()),
    find: async ({ admin }) => (await listUsers(admin)).some(({ name }) => name === 'ann'),
  },
  ACLs: {
    sources: ['record ACL'],
    create: ({ admin }) => createAcls(admin, [{ ...PATTERN, ...RIGHT }]),
    find: async ({ admin }) => (await findAcls(admin, [{ ...PATTERN, ...RIGHT }])).length > 0,
  },
  'delegation tokens': {
    sources: ['record DELEGATION_TOKEN'],
    create: ({ admin }) => createToken(admin, { owner: undefined, renewers: [], maxLifetimeMs: undefined }),
    find: async ({ admin }) => (await listTokens(admin)).length > 0,
  },
  'access keys': {
    sources: ['record ACCESS_KEY'],
    create: ({ admin }) => createAccessKey(admin, 'admin'),
    find: async ({ admin }) => (await listAccessKeys(admin)).length > 0,
  },
  'topics, with their partitions, settings and reassignments': {
    sources: ['record TOPIC', 'record PARTITION', 'record PURGE', 'settings TOPIC'],
    ...joined({
      ids: {
        async create({ broker, notes }) {
          notes.topicId = (await broker.createTopic('extra')).id
        },
        find: ({ broker, notes }) => broker.topic('extra')?.id === notes.topicId,
      },
      settings: setting({ type: 'topic', name: 'orders' }, 'cleanup.policy', 'compact'),
    }),
  },
  'deletion of a topic that `createBroker` lists': {
    create: ({ broker }) => broker.deleteTopic('doomed'),
    find: ({ broker }) => broker.topic('doomed') === undefined,
  },
  records: {
    sources: ['record TIER'],
    async create({ broker, admin }) {
      await broker.produce('orders', { key: 'o-1', value: 'tea' })
      const config = { 'remote.storage.enable': true, 'local.retention.ms': 1 }
      await broker.createTopic('history', { config })
      await broker.produce('history', { value: 'old' })
      const history = [{ topic: 'history', partition: 0 }]
      await expect.poll(() => requireOffsets(admin, history, EARLIEST_LOCAL), SOON).toEqual([1])
    },
    find: async fixture => ({
      'local records': await hasRecord(fixture, 'orders', 'tea'),
      'tiered records': await hasRecord(fixture, 'history', 'old'),
    }),
  },
  'end offsets': {
    sources: ['record GAPS'],
    create: ({ broker }) => broker.produce('orders', { key: 'o-2', value: 'milk' }),
    find: ({ broker }) => broker.topic('orders')!.partitions[0]!.endOffset > 0,
  },
  'groups with members, and their offsets': {
    sources: ['topic __consumer_offsets'],
    async create({ admin }) {
      const groupId = 'live'
      const protocols = [{ name: 'any', metadata: Buffer.alloc(0) }]
      const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 }
      const join = { groupId, ...timeouts, memberId: '', protocolType: 'workers', protocols }
      const errorIn = ({ errorCode }: { errorCode: number }) => errorOf(errorCode)
      const joined = await admin.askCoordinator(groupId, JoinGroup, join, errorIn, { version: 3 })
      const member = { memberId: joined.memberId, generationId: joined.generationId }
      const sync = { groupId, ...member, assignments: [] }
      await admin.askCoordinator(groupId, SyncGroup, sync, errorIn, { version: 3 })
      await commitOffsets(admin, groupId, [{ ...ORDERS, offset: 1 }], member)
      await new ConsumerMember(admin, 'consumers', 'ann', ['orders']).settle(1)
      await new StreamsMember(admin, 'streams', 'ann', ['orders']).settle(1)
    },
    async find({ broker }) {
      const isStable = async (id: string) => (await broker.group(id))?.state === 'Stable'
      return {
        'classic groups': await isStable('live'),
        'consumer groups': await isStable('consumers'),
        'streams groups': await isStable('streams'),
        offsets: (await broker.group('live'))?.offsets.length === 1,
      }
    },
  },
  'groups without members, and their offsets': {
    create: ({ admin }) => commitOffsets(admin, 'idle', [{ topic: 'payments', partition: 0, offset: 1 }]),
    find: async ({ broker }) => (await broker.group('idle'))?.offsets[0]?.offset === 1,
  },
  'locks and retries of share groups': {
    sources: ['topic __share_group_state'],
    async create({ broker, admin }) {
      await alterConfigs(admin, { type: 'topic', name: 'payments' }, [
        { operation: 'set', name: 'remote.storage.enable', value: 'true' },
      ])
      const member = await new QueueMember(admin, 'cashiers', 'ann', 'payments').settle(1)
      await member.fetch(1)
      await broker.produce('payments', [{ value: 'due' }, { value: 'done' }, { value: 'failed' }])
      await member.fetch(3)
      await member.acknowledge({ 1: 'accept', 2: 'release' })
    },
    async find({ broker }) {
      const [queue] = (await broker.group('cashiers'))?.partitions ?? []
      return { locks: queue?.locked === 1, outcomes: queue?.startOffset === 0 && queue.lag === 2 }
    },
  },
  'settings of share groups with members': setting(
    { type: 'group', name: 'cashiers' },
    'share.delivery.count.limit',
    '3',
  ),
  'producer sequence numbers': {
    async create(fixture) {
      const producer = { producerId: await takeProducerId(fixture), producerEpoch: 0, baseSequence: 0 }
      const records = buildBatch([{ key: 'o-3', value: 'salt', timestamp: Date.now() }], producer)
      const topicData = [{ name: 'orders', partitionData: [{ index: 0, records }] }]
      const leader = await toLeader(fixture, 'orders')
      await leader.request(Produce, { acks: -1, timeoutMs: 30_000, topicData }, { version: 9 })
      fixture.notes.producerId = producer.producerId
    },
    find: async ({ admin, notes }) =>
      (await describeProducers(admin, [ORDERS])).producers.some(one => one.producerId === notes.producerId),
  },
  'transactional ids and open transactions': {
    sources: ['topic __transaction_state'],
    async create({ admin }) {
      const timeouts = { transactionTimeoutMs: 600_000, requestTimeoutMs: 30_000 }
      const producer = new TransactionalClient(admin, { transactionalId: 't', protocol: 'new', ...timeouts })
      await producer.start()
      await producer.send(ORDERS, [Buffer.from('open')], Buffer.from('o-4'))
    },
    async find({ admin }) {
      const own = (await listTransactions(admin)).find(({ transactionalId }) => transactionalId === 't')
      return { ids: own !== undefined, 'open transactions': own?.state === 'Ongoing' }
    },
  },
  'past revisions of keys': {
    async create({ broker: { kv }, notes }) {
      notes.past = (await kv.put('past', 'first')).revision
      await kv.put('past', 'second')
    },
    find: ({ broker: { kv }, notes }) =>
      kv.get('past', { revision: Number(notes.past) }).then(Boolean, () => false),
  },
  'key-value regions': {
    sources: ['topic __kv_regions'],
    create: ({ broker: { kv } }) => kv.regions.split('m'),
    find: async ({ broker: { kv } }) => (await kv.regions.list()).length > 1,
  },
  'keys without a lease': {
    sources: ['topic __kv', 'service etcd'],
    create: ({ broker: { kv } }) => Promise.all([kv.put('first region', 'a'), kv.put('second region', 'b')]),
    find: async ({ broker: { kv } }) => ({
      'keys of the root': (await kv.get('first region'))?.value === 'a',
      'keys of other regions': (await kv.get('second region'))?.value === 'b',
    }),
  },
  'leases and their keys': {
    async create({ broker: { kv }, notes }) {
      const lease = await kv.lease(600, { keepAlive: false })
      await kv.put('with a lease', 'value', { lease })
      notes.lease = String(lease.id)
    },
    find: async fixture => ({
      leases: Number((await askStore(fixture, 'lease/timetolive', { ID: fixture.notes.lease })).TTL) > 0,
      keys: String((await fixture.broker.kv.get('with a lease'))?.lease) === fixture.notes.lease,
    }),
  },
  'metric counters, producer ids and revisions': {
    // The console stores nothing. It shows counters, and histories that a reset keeps like them.
    // The API for certificates stores nothing either.
    sources: ['record PRODUCER_IDS', 'service console', 'service certificates'],
    async create(fixture) {
      await fixture.client.request(DescribeQuorum, 0, { topics: [] })
      fixture.notes.lastProducerId = await takeProducerId(fixture)
      fixture.notes.revision = (await fixture.broker.kv.put('counted', 'value')).revision
    },
    async find(fixture) {
      const { header } = await askStore(fixture, 'maintenance/status')
      return {
        metrics: /^kafka_network_requestmetrics_requests_total.*DescribeQuorum.* [1-9]/m.test(
          await fixture.broker.metrics(),
        ),
        'producer ids': (await takeProducerId(fixture)) > Number(fixture.notes.lastProducerId),
        revisions: Number(header.revision) >= Number(fixture.notes.revision),
      }
    },
  },
  'key-value roles, and `auth enable`': {
    sources: ['record STORE_ROLE', 'record STORE_USER', 'record STORE_LOGIN'],
    async create(fixture) {
      await askStore(fixture, 'auth/role/add', { name: 'readers' })
      await askStore(fixture, 'auth/user/grant', { user: 'admin', role: 'readers' })
      await askStore(fixture, 'auth/enable')
    },
    find: async fixture => ({
      roles: 'roles' in (await askStore(fixture, 'auth/role/list')),
      grants: 'roles' in (await askStore(fixture, 'auth/user/get', { name: 'admin' })),
    }),
  },
  'key-value alarms': {
    create: fixture =>
      askStore(fixture, 'maintenance/alarm', { action: 'ACTIVATE', memberID: '1', alarm: 'NOSPACE' }),
    find: async fixture => 'alarms' in (await askStore(fixture, 'maintenance/alarm', { action: 'GET' })),
  },
  'schemas, with the settings of subjects': {
    sources: ['service registry'],
    async create(fixture) {
      const url = fixture.broker.schemaRegistryUrl
      await send(fixture, 'POST', `${url}/subjects/orders-value/versions`, { schema: '"int"' })
      await send(fixture, 'PUT', `${url}/config/orders-value`, { compatibility: 'FULL' })
    },
    find: async fixture => ({
      schemas: await exists(fixture, `${fixture.broker.schemaRegistryUrl}/subjects/orders-value/versions/1`),
      settings: await exists(fixture, `${fixture.broker.schemaRegistryUrl}/config/orders-value`),
    }),
  },
  'push subscriptions, with their retries, and mirrors': {
    sources: ['service bus'],
    async create(fixture) {
      const { broker } = fixture
      await broker.createTopic('invoices')
      await broker.produce('invoices', { value: 'refused' })
      const sink = (await openLiveSink(500)).url
      await broker.subscribe('billing', { topics: ['invoices'], sink, from: 'earliest', retry: ['1d'] })
      await expect.poll(() => broker.subscription('billing'), SOON).toMatchObject({ retries: 1 })
      const mirror = { prefix: 'services/', topic: 'instances' }
      await send(fixture, 'PUT', `${broker.eventsUrl}/events/v1/mirrors/services`, mirror)
    },
    async find(fixture) {
      const status = await fixture.broker.subscription('billing')
      return {
        subscriptions: status !== undefined,
        progress: status?.backlog === 0 && status.retries === 1,
        mirrors: await exists(fixture, `${fixture.broker.eventsUrl}/events/v1/mirrors/services`),
      }
    },
  },
  'consumer instances of the REST Proxy': {
    create: fixture =>
      send(fixture, 'POST', `${fixture.broker.eventsUrl}/consumers/readers`, { name: 'one' }),
    find: fixture =>
      exists(fixture, `${fixture.broker.eventsUrl}/consumers/readers/instances/one/subscription`),
  },
  'buckets, with their configuration': {
    sources: ['service objects'],
    async create({ broker }) {
      const s3 = new S3(broker.s3)
      await s3.createBucket({ Bucket: 'created' })
      await s3.putBucketVersioning({ Bucket: 'uploads', VersioningConfiguration: { Status: 'Enabled' } })
    },
    find: async fixture => ({
      buckets: await hasBucket(fixture, 'created'),
      configuration:
        (await new S3(fixture.broker.s3).getBucketVersioning({ Bucket: 'uploads' })).Status === 'Enabled',
    }),
  },
  'objects, uploads and undelivered notifications': {
    async create({ broker, notes }) {
      const [s3, Bucket] = [new S3(broker.s3), 'uploads']
      notes.version = (await s3.putObject({ Bucket, Key: 'a', Body: 'old' })).VersionId!
      await s3.putObject({ Bucket, Key: 'a', Body: 'new' })
      const { UploadId } = await s3.createMultipartUpload({ Bucket, Key: 'b' })
      await s3.uploadPart({ Bucket, Key: 'b', UploadId, PartNumber: 1, Body: 'part' })
      notes.upload = UploadId!
    },
    async find({ broker, notes }) {
      const [s3, Bucket] = [new S3(broker.s3), 'uploads']
      const read = async (VersionId?: string) =>
        (await s3.getObject({ Bucket, Key: 'a', VersionId })).Body!.transformToString()
      const listParts = async () =>
        (await s3.listParts({ Bucket, Key: 'b', UploadId: String(notes.upload) })).Parts?.length
      return {
        objects: await yields(read(), 'new'),
        versions: await yields(read(String(notes.version)), 'old'),
        uploads: await yields(listParts(), 1),
      }
    },
  },
  'volumes and file systems, with their contents': {
    sources: ['service volumes', 'service files'],
    async create(fixture) {
      const url = fixture.broker.httpUrl
      const rules = [{ range: '127.0.0.0/8' }, { range: '::1' }]
      await send(fixture, 'PUT', `${url}/volumes/one`, { size: 512, rules })
      await withVolume(fixture, 'one/host', async volume => {
        await volume.write(0, Buffer.from('old'))
        await send(fixture, 'POST', `${url}/volumes/one/snapshot`, { name: 'monday' })
        await volume.write(0, Buffer.from('new'))
      })
      await send(fixture, 'PUT', `${url}/files/one`, { rules })
      await withFiles(fixture, async files => {
        const handle = await files.create(await files.mount('/one'), 'letter')
        await files.call('WRITE', {
          handle,
          offset: 0,
          count: 4,
          stability: 'FILE_SYNC',
          data: Buffer.from('dear'),
        })
        fixture.notes.handle = handle.toString('hex')
      })
    },
    async find(fixture) {
      const read = (name: string) => withVolume(fixture, name, async one => String(await one.read(0, 3)))
      const range = { handle: Buffer.from(String(fixture.notes.handle), 'hex'), offset: 0, count: 4 }
      const readFile = () => withFiles(fixture, async files => String((await files.call('READ', range)).data))
      return {
        blocks: await yields(read('one'), 'new'),
        snapshots: await yields(read('one@monday'), 'old'),
        files: await yields(readFile(), 'dear'),
      }
    },
  },
  'deletion of a bucket that `createBroker` lists': {
    create: ({ broker }) => new S3(broker.s3).deleteBucket({ Bucket: 'doomed' }),
    find: async fixture => !(await hasBucket(fixture, 'doomed')),
  },
  'internal topics and caches of services': {
    create: ({ serviceAddress, headers }) =>
      fetch(`${serviceAddress}/entries`, { method: 'POST', headers, body: 'hello' }),
    find: async ({ serviceAddress, headers }) =>
      (await (await fetch(`${serviceAddress}/count`, { headers })).text()).includes('"count":1'),
  },
  'connections and fetch sessions': {
    async create(fixture) {
      Object.assign(fixture.notes, {
        sessionId: (await fetchInSession(fixture, 0, 0)).sessionId,
        sessionEpoch: 0,
      })
    },
    async find(fixture) {
      const { notes } = fixture
      notes.sessionEpoch = Number(notes.sessionEpoch) + 1
      return (await fetchInSession(fixture, Number(notes.sessionId), notes.sessionEpoch)).errorCode === 0
    },
  },
  'members, id, feature level and certificates of the cluster': {
    sources: [
      'record BROKER',
      'record FEATURE_LEVEL',
      'record CLUSTER_UUID',
      'record CERTIFICATE',
      'record LOGIN_KEYS',
    ],
    create: async fixture => Object.assign(fixture.notes, await describeCluster(fixture)),
    async find(fixture) {
      const parts = Object.entries(await describeCluster(fixture))
      return Object.fromEntries(parts.map(([name, value]) => [name, value === fixture.notes[name]]))
    },
  },
}

export async function createKinds(fixture: StateFixture): Promise<void> {
  for (const [, { create }] of probesFor(fixture)) await create(fixture)
}

/** Returns for each kind `kept`, `lost`, or `kept, except` and the parts that are lost. */
export async function findKinds(
  fixture: StateFixture,
  isWanted = (_kind: string) => true,
): Promise<Record<string, string>> {
  const outcomes: Record<string, string> = {}
  for (const [name, { find }] of probesFor(fixture).filter(([name]) => isWanted(name))) {
    const found = await find(fixture)
    const parts = typeof found === 'boolean' ? [[name, found]] : Object.entries(found)
    const lost = parts.flatMap(([part, isThere]) => (isThere ? [] : part))
    if (lost.length === parts.length) outcomes[name] = 'lost'
    else outcomes[name] = lost.length === 0 ? 'kept' : `kept, except ${lost.join(' and ')}`
  }
  return outcomes
}

function probesFor({ serviceAddress }: StateFixture) {
  return Object.entries(PROBES).filter(
    ([name]) => serviceAddress || name !== 'internal topics and caches of services',
  )
}

function joined(parts: Record<string, Probe>): Probe {
  return {
    async create(fixture) {
      for (const { create } of Object.values(parts)) await create(fixture)
    },
    async find(fixture) {
      const found: Record<string, boolean> = {}
      for (const [name, { find }] of Object.entries(parts)) found[name] = (await find(fixture)) === true
      return found
    },
  }
}

function setting(resource: AdminConfigResource, name: string, value: string): Probe {
  return {
    async create({ admin }) {
      const error = await alterConfigs(admin, resource, [{ operation: 'set', name, value }])
      if (error) throw error
    },
    find: async ({ admin }) =>
      (await describeConfigs(admin, resource)).some(one => one.name === name && one.value === value),
  }
}

const yields = <T>(work: Promise<T>, expected: T) =>
  work.then(
    value => value === expected,
    () => false,
  )

async function toLeader({ admin }: StateFixture, topic: string) {
  return admin.toLeader((await admin.requireTopic(topic)).partitions[0]!.leader)
}

async function hasRecord({ broker }: StateFixture, topic: string, value: string): Promise<boolean> {
  const records = broker.topic(topic) ? await broker.records(topic, { isolation: 'read_uncommitted' }) : []
  return records.some(record => record.value === value)
}

async function hasBucket({ broker }: StateFixture, name: string): Promise<boolean> {
  return (await new S3(broker.s3).listBuckets()).Buckets!.some(({ Name }) => Name === name)
}

async function takeProducerId({ client }: StateFixture): Promise<number> {
  const request = { transactionalId: null, transactionTimeoutMs: 0 }
  return (await client.request(InitProducerId, 4, request)).producerId
}

function fetchInSession({ client }: StateFixture, sessionId: number, sessionEpoch: number) {
  const topics = [{ topic: 'payments', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
  const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 1, forgottenTopicsData: [] }
  return client.request(Fetch, 11, { ...request, sessionId, sessionEpoch, topics })
}

async function describeCluster({ broker, client }: StateFixture) {
  const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
  const { finalizedFeatures } = await client.request(ApiVersions, 3, software)
  const { clusterId, brokers } = await client.request(DescribeCluster, 2, {
    includeClusterAuthorizedOperations: false,
    includeFencedBrokers: true,
  })
  return {
    members: String(brokers.map(({ brokerId }) => brokerId).sort()),
    id: clusterId,
    'feature level': finalizedFeatures.find(({ name }) => name === LEVEL_FEATURE)!.maxVersionLevel,
    certificates: broker.authority!,
  }
}

/** Sends JSON, and returns the answer. Throws if the request fails. */
async function send({ headers }: StateFixture, method: string, url: string, request?: object) {
  const type = url.includes('/consumers/') ? 'application/vnd.kafka.v2+json' : 'application/json'
  const body = request ? JSON.stringify(request) : null
  const response = await fetch(url, { method, headers: { ...headers, 'content-type': type }, body })
  if (!response.ok) throw new Error(`${url}: ${await response.text()}`)
  return (await response.json()) as { header: { revision: string }; TTL?: string }
}

const exists = async ({ headers }: StateFixture, url: string) => (await fetch(url, { headers })).ok

/** Sends a request to the JSON gateway of the key-value store, which leaves out empty lists. */
const askStore = (fixture: StateFixture, path: string, request = {}) =>
  send(fixture, 'POST', `${fixture.broker.kvUrl}/v3/${path}`, request)

const routeTo = (url: string) => [nodeWorld().network, parseAddress(new URL(url).host)!] as const

async function withVolume<T>(fixture: StateFixture, name: string, use: (volume: NbdClient) => Promise<T>) {
  const volume = await NbdClient.open(...routeTo(fixture.broker.volumesUrl), name)
  return use(volume).finally(() => volume.disconnect())
}

async function withFiles<T>(fixture: StateFixture, use: (files: NfsClient) => Promise<T>) {
  const files = await NfsClient.connect(...routeTo(fixture.broker.filesUrl))
  return use(files).finally(() => files.close())
}
