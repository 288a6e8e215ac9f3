/** Lists the certificates of the brokers. A cluster without TLS has no such card. */
import { formatTime } from '../../parts/format.ts'
import { Badge, Card } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import type { Broker } from './cluster.tsx'

type Row = NonNullable<Broker['state']>['certificates'][number] & { nodeId: number }

export function Certificates({ brokers }: { brokers: readonly Broker[] }) {
  const rows = brokers.flatMap(
    ({ nodeId, state }) => state?.certificates.map(one => ({ nodeId, ...one })) ?? [],
  )
  if (rows.length === 0) return null
  return (
    <Card title="Certificates">
      <Table label="Certificates" rows={rows} keyOf={one => rows.indexOf(one)} columns={COLUMNS} />
    </Card>
  )
}

const COLUMNS: Column<Row>[] = [
  { title: 'Broker', cell: ({ nodeId }) => <strong>{nodeId}</strong> },
  { title: 'Source', cell: ({ source }) => source },
  { title: 'Used by', cell: ({ listeners, ports }) => [...listeners, ...ports].join(', ') || '–' },
  {
    title: 'Expires',
    cell: ({ endsAt }) => (endsAt ? formatTime(endsAt) : <Badge tone="bad">Missing</Badge>),
  },
  {
    title: 'Renewal',
    cell: one => (one.isOverdue ? <Badge tone="bad">Overdue</Badge> : formatTime(one.renewAt)),
  },
  {
    title: 'Problem',
    kind: 'wide',
    cell: ({ problem, leftOut = {} }) =>
      problem ??
      (Object.keys(leftOut).length > 0 ? `Does not cover ${Object.keys(leftOut).join(', ')}` : '–'),
  },
]
