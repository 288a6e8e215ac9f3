/** The list of all partitions, from which the pages "Raft" and "Storage" choose the one that they draw. */
import { useRef } from 'preact/hooks'
import type { Output } from '../data/api.ts'
import { type Query, useLive } from '../data/hooks.ts'
import { hrefWith, useView } from '../data/view.ts'
import { formatCount, plural } from './format.ts'
import { Card, Empty, Loaded } from './layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from './table.tsx'

type List = Output<'GET /replicas'>
export type PartitionRow = List['rows'][number]
export type PartitionName = { topic: string; partition: number }

export const METADATA_TOPIC = '__cluster_metadata'

export function titleOf({ topic, partition }: PartitionName): string {
  return topic === METADATA_TOPIC ? 'Metadata log' : `${topic}, partition ${partition}`
}

/** Returns the leader's replica, or else the first one that answers. */
export function bestReplicaOf({ replicas }: PartitionRow) {
  const states = replicas.flatMap(answer => (answer.silence ? [] : (answer.value ?? [])))
  return states.find(({ role }) => role === 'leader') ?? states[0]
}

/** Returns the list, and the partition that the view names. By default, that is the first one at the start. */
export function usePartitions(): { list: Query<List>; chosen: PartitionName | undefined } {
  const { topic, partition } = useView().parameters
  const list = useLive('GET /replicas', useListing(), 1_000)
  // The order changes when a broker fails, and the picture must stay on its partition then.
  const first = useRef<PartitionName | undefined>(undefined)
  const row = list.data?.rows[0]
  first.current ??= row && { topic: row.topic, partition: row.partition }
  return { list, chosen: topic ? { topic, partition: Number(partition ?? 0) } : first.current }
}

export function PartitionList(props: ReturnType<typeof usePartitions> & { columns: Column<PartitionRow>[] }) {
  const { list, chosen, columns } = props
  const { filter } = useListing()
  const link = ({ topic, partition }: PartitionRow) => (
    <a
      class="clip"
      href={hrefWith({ topic, partition, broker: '' })}
      aria-current={topic === chosen?.topic && partition === chosen.partition ? 'true' : undefined}
      onClick={() => scrollTo(0, 0)}
    >
      {topic === METADATA_TOPIC ? 'Metadata log' : `${topic}-${partition}`}
    </a>
  )
  const empty = (
    <Empty icon="search" title="No partitions">
      {filter ? 'No topics match the filter.' : 'Only topics on which you have DESCRIBE are listed.'}
    </Empty>
  )
  return (
    <Card
      title="Partitions"
      about={list.data && healthOf(list.data)}
      actions={<Filter label="Filter topics" />}
    >
      <Loaded query={list}>
        {({ rows, total }) => (
          <>
            <Table
              label="Partitions"
              rows={rows}
              keyOf={({ topic, partition }) => `${topic}-${partition}`}
              columns={[{ title: 'Partition', kind: 'wide', cell: link }, ...columns]}
              empty={empty}
            />
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function healthOf({ total, leaderless, underReplicated }: List): string {
  const troubles = [
    leaderless > 0 && `${formatCount(leaderless)} without a leader`,
    underReplicated > 0 && `${formatCount(underReplicated)} under-replicated`,
  ]
  return [plural(total, 'partition'), ...troubles.filter(Boolean)].join(', ')
}
