/** Lists the open transactions. One that stays open holds up every consumer that reads only committed records. */
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { formatDuration } from '../../parts/format.ts'
import { Badge, Card, Empty, Loaded, Meter } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'

type Transaction = Output<'GET /transactions'>['rows'][number]

export function Transactions() {
  const listing = useListing()
  const transactions = useLive('GET /transactions', listing)
  const empty = (
    <Empty icon="check" title={listing.filter ? 'No matching transactions' : 'No open transactions'}>
      A transaction is listed here from its first record until the producer commits or aborts it.
    </Empty>
  )
  return (
    <>
      <SilentBrokers silent={transactions.data?.silent ?? []} />
      <Card
        title="Open transactions"
        about="Consumers that use read_committed cannot read past the first record of an open transaction."
        actions={<Filter label="Filter transactions" />}
      >
        <Loaded query={transactions}>
          {({ rows, total }) => (
            <>
              <Table
                label="Open transactions"
                rows={rows}
                keyOf={one => `${one.coordinator} ${one.transactionalId}`}
                columns={COLUMNS}
                empty={empty}
              />
              <Pager total={total} />
            </>
          )}
        </Loaded>
      </Card>
    </>
  )
}

const COLUMNS: Column<Transaction>[] = [
  {
    title: 'Transactional ID',
    cell: ({ transactionalId }) => <strong class="clip">{transactionalId}</strong>,
  },
  {
    title: 'State',
    cell: ({ state }) => <Badge tone={state === 'Ongoing' ? 'accent' : 'plain'}>{state}</Badge>,
  },
  {
    title: 'Open for',
    cell: ({ openMs, timeoutMs }) =>
      openMs === null || timeoutMs === null ? (
        '–'
      ) : (
        <>
          <Meter value={openMs} max={timeoutMs} tone={openMs > timeoutMs / 2 ? 'warn' : 'accent'} />{' '}
          {formatDuration(openMs)} <span class="muted">of at most {formatDuration(timeoutMs)}</span>
        </>
      ),
  },
  {
    title: 'Partitions',
    kind: 'wide',
    cell: ({ partitions, partitionCount }) =>
      partitions.map(({ topic, partition }) => `${topic}-${partition}`).join(', ') +
      (partitionCount > partitions.length ? ` and ${partitionCount - partitions.length} more` : ''),
  },
  { title: 'Producer', kind: 'number', cell: ({ producerId }) => producerId },
  { title: 'Coordinator', kind: 'number', cell: ({ coordinator }) => coordinator },
]
