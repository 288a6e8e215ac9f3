/** The volumes or the file systems, and the details of one of them. The page changes nothing. */
import type { Output } from '../data/api.ts'
import { useLive } from '../data/hooks.ts'
import { hrefWith, useView } from '../data/view.ts'
import { formatBytes, formatTime, plural } from '../parts/format.ts'
import { Card, Code, Empty, Facts, Loaded, Page } from '../parts/layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../parts/table.tsx'

type Row = Output<'GET /exports'>['rows'][number]

const KINDS = {
  volumes: {
    title: 'Volumes',
    noun: 'volume',
    icon: 'volumes',
    about: 'Replicated block devices with a single writer, served over NBD.',
    creation: 'volume create db --size 20G',
    columns: [
      {
        title: 'Holder',
        cell: ({ holder }) => (holder ? holder.name + (holder.hasLease ? '' : ' (not responding)') : '–'),
      },
      { title: 'Snapshots', kind: 'number', isMinor: true, cell: row => row.snapshots?.length ?? '–' },
      { title: 'Size', kind: 'number', cell: row => formatBytes(row.size) },
    ] satisfies Column<Row>[],
  },
  files: {
    title: 'File systems',
    noun: 'file system',
    icon: 'folder',
    about: 'Replicated file systems that many machines can share, served over NFS.',
    creation: 'files create uploads',
    columns: [
      { title: 'Inodes', kind: 'number', isMinor: true, cell: row => row.inodes ?? '–' },
      { title: 'Quota', kind: 'number', cell: row => formatBytes(row.size) },
    ] satisfies Column<Row>[],
  },
} as const

export const Volumes = () => <Exports port="volumes" />
export const FileSystems = () => <Exports port="files" />

function Exports({ port }: { port: keyof typeof KINDS }) {
  const { title, noun, icon, about, creation, columns: own } = KINDS[port]
  const listing = useListing()
  const query = useLive('GET /exports', { port, ...listing }, 5_000)
  const { name } = useView().parameters
  const chosen = query.data?.rows.find(row => row.name === name)
  const columns: Column<Row>[] = [
    { title: 'Name', kind: 'wide', cell: linkTo },
    ...own,
    { title: 'In use', kind: 'number', cell: row => formatBytes(row.usedBytes ?? row.liveBytes) },
    { title: 'On disk', kind: 'number', isMinor: true, cell: row => formatBytes(row.logBytes) },
  ]
  const empty = (
    <Empty icon={icon} title={listing.filter ? `No matching ${noun}s` : `No ${noun}s yet`}>
      <Code>{`npx loggerhead ${creation}`}</Code>
    </Empty>
  )
  return (
    <Page title={title} about={`${about} Sizes are per replica.`}>
      {chosen && <Details {...chosen} />}
      <Loaded query={query}>
        {({ rows, total }) => (
          <Card title={plural(total, noun)} actions={<Filter label={`Filter ${noun}s`} />}>
            <Table label={title} {...{ rows, empty, columns }} keyOf={row => row.name} />
            <Pager total={total} />
          </Card>
        )}
      </Loaded>
    </Page>
  )
}

function linkTo({ name, problem }: Row) {
  return (
    <a class="clip" href={hrefWith({ name })}>
      {problem ? `${name} (unavailable)` : name}
    </a>
  )
}

function Details({ name, problem, rules, fenced, snapshots, command }: Row) {
  const allowed = rules?.map(
    rule => rule.range + (rule.isReadOnly ? ' (read-only)' : '') + (rule.trustsRoot ? ' (root)' : ''),
  )
  const items = {
    Problem: problem,
    'Allowed addresses': allowed?.join(', '),
    'Fenced holders': fenced?.join(', ') || undefined,
    Snapshots: snapshots?.map(one => `${one.name} (${formatTime(one.createdMs)})`).join(', ') || undefined,
    Command: command && <Code>{command}</Code>,
  }
  return (
    <Card title={name}>
      <Facts items={items} />
    </Card>
  )
}
