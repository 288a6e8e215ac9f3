/** One topic: its traffic, its partitions, the groups that read it, and its settings. */
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { href, useView } from '../../data/view.ts'
import { ConfigTable } from '../../parts/configs.tsx'
import { formatBytes, formatCount } from '../../parts/format.ts'
import { Icon } from '../../parts/icon.tsx'
import { Badge, Card, Empty, Loaded, MeteredFigure, Page, Stats, Tabs } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { type Column, Pager, Table, useListing } from '../../parts/table.tsx'
import { GroupList } from '../groups/columns.tsx'
import { AddPartitions, DeleteRecords, DeleteTopic } from './changes.tsx'
import { recordsText, sizeText, Trouble } from './columns.tsx'
import { Traffic } from './traffic.tsx'

type Described = Output<'GET /topic'>
type PartitionRow = Described['rows'][number]

export default function Topic() {
  const { name = '' } = useView().parameters
  const { skip, limit } = useListing()
  const query = useLive('GET /topic', { name, skip, limit }, 1_000)
  const actions = query.data && (
    <>
      <AddPartitions name={name} count={query.data.partitions} />
      <DeleteRecords name={name} count={query.data.partitions} />
      <DeleteTopic name={name} />
      <a class="button primary" href={href('records', { topic: name })}>
        <Icon name="records" /> View records
      </a>
    </>
  )
  return (
    <Page title={name} parent={{ title: 'Topics', href: href('topics') }} actions={actions}>
      <Loaded query={query}>
        {topic => (
          <>
            <SilentBrokers silent={topic.silent} />
            <Figures {...topic} />
            <Traffic topic={name} />
            <Tabs
              tabs={{
                partitions: { title: 'Partitions', show: () => <Partitions name={name} {...topic} /> },
                groups: { title: 'Groups', show: () => <Readers name={name} /> },
                settings: { title: 'Settings', show: () => <ConfigTable type="topic" name={name} /> },
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Figures(topic: Described) {
  const { partitions, replicas, leaderless, underReplicated } = topic
  const health = leaderless + underReplicated > 0 ? <Trouble {...topic} /> : 'all in sync'
  return (
    <Stats
      items={[
        { label: 'Partitions', value: formatCount(partitions), note: health },
        { label: 'Replicas', value: replicas, note: 'per partition' },
        { label: 'Records', value: recordsText(topic), note: 'counted by offset' },
        { label: 'Size', value: sizeText(topic), note: 'before replication' },
      ]}
    />
  )
}

function Partitions({ name: topic, rows, partitions }: Described & { name: string }) {
  const largest = Math.max(...rows.map(({ bytes }) => bytes ?? 0))
  const link = (page: string, title: string, { partition }: PartitionRow) => (
    <a href={href(page, { topic, partition })} aria-label={`${title} of partition ${partition}`}>
      {title}
    </a>
  )
  const columns: Column<PartitionRow>[] = [
    { title: 'Partition', cell: row => <strong>{row.partition}</strong> },
    { title: 'Replicas', kind: 'wide', cell: row => <Replicas {...row} /> },
    { title: 'First offset', kind: 'number', cell: row => formatCount(row.start) },
    { title: 'Next offset', kind: 'number', cell: row => formatCount(row.end) },
    {
      title: 'Size',
      kind: 'number',
      cell: ({ bytes }) => (
        <MeteredFigure value={bytes ?? 0} max={largest}>
          {formatBytes(bytes)}
        </MeteredFigure>
      ),
    },
    {
      title: 'Links',
      kind: 'actions',
      cell: row => (
        <span class="topics-links">
          {link('records', 'Records', row)} {link('raft', 'Raft', row)} {link('storage', 'Storage', row)}
        </span>
      ),
    },
  ]
  return (
    <Card>
      <Table label="Partitions" rows={rows} columns={columns} keyOf={row => row.partition} />
      <Pager total={partitions} />
    </Card>
  )
}

function Replicas({ leader, replicas, inSync }: PartitionRow) {
  return (
    <span class="row">
      {replicas.map(id => {
        if (id === leader)
          return (
            <Badge key={id} tone="accent">
              leader {id}
            </Badge>
          )
        const isBehind = leader >= 0 && !inSync.includes(id)
        return (
          <Badge key={id} tone={isBehind ? 'warn' : 'plain'}>
            {isBehind ? `${id} out of sync` : id}
          </Badge>
        )
      })}
      {leader < 0 && <Badge tone="bad">no leader</Badge>}
    </span>
  )
}

function Readers({ name }: { name: string }) {
  const { sort = '-lag' } = useView().parameters
  const query = useLive('GET /groups', { ...useListing(), sort, topic: name })
  return (
    <Card>
      <GroupList query={query} without="Topics">
        <Empty icon="groups" title="No groups consume this topic">
          A group appears here once it commits an offset for this topic.
        </Empty>
      </GroupList>
    </Card>
  )
}
