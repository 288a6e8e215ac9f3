/**
 * The regions of the store. A strip shows them in the order of their keys, as wide as they are large, and in
 * the colour of their leader. The table says the same in words.
 */
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { formatBytes, plural } from '../../parts/format.ts'
import { Badge, Card, Code, Loaded } from '../../parts/layout.tsx'
import { type Column, Pager, Table, useListing } from '../../parts/table.tsx'

type Region = Output<'GET /store/regions'>['rows'][number]

const colourOf = (nodeId: number) =>
  nodeId < 0 ? 'var(--line-strong)' : `var(--series-${((nodeId + 4) % 5) + 1})`

const COLUMNS: Column<Region>[] = [
  { title: 'Region', cell: ({ id }) => <strong>{id}</strong> },
  {
    title: 'From',
    cell: ({ from }) => (from ? <code class="clip">{from}</code> : <span class="muted">the first key</span>),
  },
  {
    title: 'Up to',
    kind: 'wide',
    cell: ({ to, problem }) => (
      <>
        {to ? <code class="clip">{to}</code> : <span class="muted">the end</span>}{' '}
        {problem && <Badge tone="bad">{problem}</Badge>}
      </>
    ),
  },
  {
    title: 'Leader',
    cell: ({ leaderId }) => (leaderId < 0 ? <Badge tone="bad">None</Badge> : `Broker ${leaderId}`),
  },
  {
    title: 'Replicas',
    cell: ({ replicas, leaderId }) =>
      replicas.map(id => (
        <span key={id} class="keys-replica">
          <span
            style={{ borderColor: colourOf(id), background: id === leaderId ? colourOf(id) : undefined }}
          />
          {id}{' '}
        </span>
      )),
  },
  { title: 'Size', kind: 'number', cell: ({ bytes }) => formatBytes(bytes) },
]

export function Regions() {
  const { skip, limit } = useListing()
  const query = useLive('GET /store/regions', { skip, limit }, 3_000)
  return (
    <Card
      title={query.data ? plural(query.data.total, 'region') : 'Regions'}
      about="Each region holds a range of keys and has its own Raft group. Sizes include history."
    >
      <Loaded query={query}>
        {({ rows, total }) => (
          <>
            <Strip regions={rows} />
            {total === 1 && (
              <>
                <p class="muted">
                  All keys are in one region. To spread writes across several leaders, split it:
                </p>
                <Code>npx loggerhead kv region split users/</Code>
              </>
            )}
            <Table label="Regions" rows={rows} columns={COLUMNS} keyOf={({ id }) => id} />
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function Strip({ regions }: { regions: readonly Region[] }) {
  const largest = Math.max(1, ...regions.map(({ bytes = 0 }) => bytes))
  return (
    <div class="keys-strip" role="img" aria-label="Region sizes and leaders, also listed in the table">
      {regions.map(({ id, from, bytes, leaderId }) => (
        <div key={id} style={{ flexGrow: 1 + (9 * (bytes ?? 0)) / largest, '--leader': colourOf(leaderId) }}>
          <div>
            <strong>Region {id}</strong>
            <span>{formatBytes(bytes)}</span>
            <span>{leaderId < 0 ? 'no leader' : `Broker ${leaderId}`}</span>
          </div>
          <code>{from || 'first key'}</code>
        </div>
      ))}
    </div>
  )
}
