/** The list of subscriptions, and below it the mirrors, if there are any. */
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { href } from '../../data/view.ts'
import { formatCount, formatDuration, plural } from '../../parts/format.ts'
import { Badge, Card, Empty, Loaded, MeteredFigure, Page } from '../../parts/layout.tsx'
import { type Column, Filter, Pager, Table, useListing } from '../../parts/table.tsx'
import { CreateSubscription } from './create.tsx'
import { STATES, type Subscription } from './state.tsx'

export default function Subscriptions() {
  const listing = useListing()
  const query = useLive('GET /subscriptions', listing)
  const empty = listing.filter ? (
    <Empty icon="search" title="No matching subscriptions" />
  ) : (
    <Empty icon="subscriptions" title="No subscriptions yet">
      A subscription delivers each event in a topic to a URL. The broker signs its requests, retries failures
      and keeps undeliverable events as dead letters.
    </Empty>
  )
  return (
    <Page
      title="Subscriptions"
      about="Webhooks that push topics to other services, and their delivery progress."
      actions={query.data && <CreateSubscription />}
    >
      <Loaded query={query}>
        {({ rows, total }) => (
          <>
            <Card title={plural(total, 'subscription')} actions={<Filter label="Filter subscriptions" />}>
              <Table
                label="Subscriptions"
                {...{ rows, empty }}
                columns={columnsOf(rows)}
                keyOf={row => row.name}
              />
              <Pager total={total} />
            </Card>
            <Mirrors />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function columnsOf(rows: readonly Subscription[]): Column<Subscription>[] {
  const waiting = ({ status }: Subscription) => status.backlog + status.retries
  const most = Math.max(...rows.map(waiting))
  return [
    {
      title: 'Subscription',
      cell: ({ name }) => (
        <a class="clip" href={href('subscription', { name })}>
          {name}
        </a>
      ),
    },
    {
      title: 'State',
      cell: ({ status: { state } }) => <Badge tone={STATES[state].tone}>{STATES[state].text}</Badge>,
    },
    {
      title: 'Delivers',
      kind: 'wide',
      isMinor: true,
      // The path of a webhook is often long, and sometimes has a token.
      cell: ({ topics, sink }) => <span class="muted">{`${topics.join(', ')} → ${new URL(sink).host}`}</span>,
    },
    {
      title: 'Pending',
      kind: 'number',
      cell: row => (
        <MeteredFigure value={waiting(row)} max={most} tone="warn">
          {formatCount(waiting(row))}
        </MeteredFigure>
      ),
    },
    {
      title: 'Oldest',
      kind: 'number',
      isMinor: true,
      cell: row => formatDuration(row.status.oldestEventAgeMs),
    },
    {
      title: 'Dead letters',
      isMinor: true,
      kind: 'number',
      cell: ({ status }) => (
        <span class={status.deadLetters > 0 ? 'warn' : 'muted'}>{formatCount(status.deadLetters)}</span>
      ),
    },
  ]
}

const MIRROR_COLUMNS: Column<Output<'GET /mirrors'>['rows'][number]>[] = [
  { title: 'Mirror', cell: row => <span class="clip">{row.name}</span> },
  {
    title: 'State',
    cell: ({ status: { state } }) => (
      <Badge tone={state === 'failing' ? 'bad' : 'good'}>
        {state.replace(/^./, first => first.toUpperCase())}
      </Badge>
    ),
  },
  { title: 'Prefix', isMinor: true, cell: ({ prefix }) => <code class="clip">{prefix || 'all keys'}</code> },
  { title: 'Topic', isMinor: true, cell: ({ topic }) => <a href={href('records', { topic })}>{topic}</a> },
  { title: 'Problem', kind: 'wide', cell: ({ status }) => <span class="muted">{status.reason ?? '–'}</span> },
  { title: 'Revisions behind', kind: 'number', isMinor: true, cell: ({ status }) => formatCount(status.lag) },
]

function Mirrors() {
  const { rows = [], total = 0 } = useLive('GET /mirrors', {}, 5_000).data ?? {}
  if (total === 0) return null
  const rest = total > rows.length ? ` Showing the first ${rows.length}.` : ''
  return (
    <Card
      title={plural(total, 'mirror')}
      about={`A mirror copies keys and their changes into a topic.${rest}`}
    >
      <Table label="Mirrors" rows={rows} columns={MIRROR_COLUMNS} keyOf={row => row.name} />
    </Card>
  )
}
