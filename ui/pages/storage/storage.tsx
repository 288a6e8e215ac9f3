/** The page "Storage": the segments of one replica, and the storage engines of one broker. */
import { useLive } from '../../data/hooks.ts'
import { href, setParameters, useView } from '../../data/view.ts'
import { formatBytes, formatCount } from '../../parts/format.ts'
import { Card, Empty, Loaded, Notice, Page, Tabs } from '../../parts/layout.tsx'
import {
  bestReplicaOf,
  PartitionList,
  type PartitionName,
  type PartitionRow,
  titleOf,
  usePartitions,
} from '../../parts/partitions.tsx'
import type { Column } from '../../parts/table.tsx'
import { Engine } from './engines.tsx'
import { Segments } from './segments.tsx'

const tierOf = (row: PartitionRow) => bestReplicaOf(row)?.tier

const COLUMNS: Column<PartitionRow>[] = [
  {
    title: 'Start',
    kind: 'number',
    cell: row => formatCount((tierOf(row) ?? bestReplicaOf(row))?.startOffset),
  },
  { title: 'End', kind: 'number', cell: row => formatCount(bestReplicaOf(row)?.appendedEnd) },
  { title: 'Segments', kind: 'number', cell: row => formatCount(bestReplicaOf(row)?.segmentCount) },
  { title: 'Size', kind: 'number', cell: row => formatBytes(bestReplicaOf(row)?.sizeBytes) },
]
const TIERED_COLUMNS: Column<PartitionRow>[] = [
  ...COLUMNS,
  { title: 'In the bucket', kind: 'number', cell: row => formatBytes(tierOf(row)?.bytes) },
]

export default function Storage() {
  return (
    <Page
      title="Storage"
      about="The log segments that hold records, and the storage engines that hold offsets and keys."
    >
      <Tabs
        tabs={{
          logs: { title: 'Logs', show: () => <Logs /> },
          engines: { title: 'Engines', show: () => <Engines /> },
        }}
      />
    </Page>
  )
}

function useBroker(): { broker?: number } {
  const { broker } = useView().parameters
  return broker ? { broker: Number(broker) } : {}
}

function BrokerChoice(props: { brokers: readonly number[]; chosen: number; leaderId?: number }) {
  const { brokers, chosen, leaderId } = props
  if (brokers.length < 2) return null
  return (
    <select
      aria-label="Broker"
      value={chosen}
      onChange={event => setParameters({ broker: event.currentTarget.value })}
    >
      {brokers.map(nodeId => (
        <option key={nodeId} value={nodeId}>
          {`Broker ${nodeId}${nodeId === leaderId ? ' (leader)' : ''}`}
        </option>
      ))}
    </select>
  )
}

function Logs() {
  const { list, chosen } = usePartitions()
  const columns = list.data?.rows.some(tierOf) ? TIERED_COLUMNS : COLUMNS
  return (
    <>
      {chosen && <Log key={titleOf(chosen)} name={chosen} />}
      <PartitionList list={list} chosen={chosen} columns={columns} />
    </>
  )
}

function Log({ name }: { name: PartitionName }) {
  const query = useLive('GET /segments', { ...name, ...useBroker() }, 1_000)
  const actions = (
    <>
      {query.data && <BrokerChoice {...query.data} chosen={query.data.log.nodeId} />}
      <a class="button" href={href('raft', name)}>
        Replicas
      </a>
    </>
  )
  return (
    <Card title={titleOf(name)} actions={actions}>
      <Loaded query={query}>
        {({ log, leaderId }) => {
          if (log.silence) return <Notice tone="warn">{log.message}</Notice>
          if (!log.value) return <Notice>Broker {log.nodeId} has not opened its replica yet.</Notice>
          return <Segments log={log.value} isLeader={log.nodeId === leaderId} />
        }}
      </Loaded>
    </Card>
  )
}

function Engines() {
  return (
    <Loaded query={useLive('GET /engines', useBroker(), 500)}>
      {({ brokers, engines }) => (
        <>
          {brokers.length > 1 && (
            <div class="row">
              <BrokerChoice brokers={brokers} chosen={engines.nodeId} />
            </div>
          )}
          {engines.silence ? (
            <Notice tone="warn">{engines.message}</Notice>
          ) : engines.value.length > 0 ? (
            engines.value.map((engine, index) => <Engine key={index} engine={engine} />)
          ) : (
            <Card>
              <Empty icon="storage" title="No storage engines are open">
                A broker opens one when it first coordinates a group or a client first uses the key-value
                store.
              </Empty>
            </Card>
          )}
        </>
      )}
    </Loaded>
  )
}
