/** The page Clients: who is connected to which broker, how busy it is, and which errors it was last sent. */
import type { Output } from '../data/api.ts'
import { useLive } from '../data/hooks.ts'
import { href, useView } from '../data/view.ts'
import { formatBytes, formatCompact, formatCount, formatDuration, formatTime } from '../parts/format.ts'
import { Badge, Card, Empty, Loaded, Page, Stats } from '../parts/layout.tsx'
import { SilentBrokers } from '../parts/silent.tsx'
import { type Column, Filter, Table, TwoLines, useListing } from '../parts/table.tsx'
import { Command } from './overview/command.tsx'

type Client = Output<'GET /clients'>['rows'][number]

export default function Clients() {
  const { filter } = useListing()
  const clients = useLive('GET /clients', { filter, sort: useView().parameters.sort })
  const empty = filter ? (
    <Empty icon="search" title="No matching connections">
      The filter searches the client ID, software, user, address and errors.
    </Empty>
  ) : (
    <Empty icon="clients" title="No clients connected">
      <p>Producers and consumers appear here when they connect. To start a consumer, run:</p>
      <Command>npx loggerhead consume greetings</Command>
    </Empty>
  )
  return (
    <Page
      title="Clients"
      about="Kafka client connections on all brokers, with the latest errors returned to each."
    >
      <Loaded query={clients}>
        {({ rows, total, connections, throttled, rates, since, silent }) => (
          <>
            <SilentBrokers silent={silent} />
            <Stats
              items={[
                { label: 'Connections', value: formatCount(connections) },
                { label: 'Requests', value: `${formatCompact(rates.requests)}/s` },
                { label: 'Received', value: `${formatBytes(rates.bytesIn)}/s` },
                { label: 'Sent', value: `${formatBytes(rates.bytesOut)}/s` },
                {
                  label: 'Throttled',
                  value: formatCount(throttled),
                  tone: throttled > 0 ? 'warn' : undefined,
                },
              ]}
            />
            <Card
              title="Connections"
              about={
                'Closed connections remain listed if they had an error. Showing activity since ' +
                `${formatTime(since)}.`
              }
              actions={<Filter label="Filter connections" />}
            >
              <Table label="Connections" rows={rows} keyOf={keyOf} columns={COLUMNS} empty={empty} />
              {total > rows.length && (
                <footer class="pager muted">
                  Showing the first {rows.length} of {formatCount(total)}. Filter or sort to see the rest.
                </footer>
              )}
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  )
}

function keyOf({ nodeId, listenerName, clientHost, clientPort, openedAt }: Client): string {
  return `${nodeId} ${listenerName} ${clientHost} ${clientPort} ${openedAt}`
}

function rate(title: string, sort: string, format: (rates: Client['rates']) => string): Column<Client> {
  const cell = ({ isClosed, rates }: Client) =>
    isClosed ? <span class="muted">–</span> : `${format(rates)}/s`
  return { title, sort, kind: 'number', cell }
}

const COLUMNS: Column<Client>[] = [
  {
    title: 'Client',
    cell: ({ clientId, software: { name, version } }) => (
      <TwoLines second={name === 'unknown' ? 'unknown software' : `${name} ${version}`}>
        {clientId ? <strong>{clientId}</strong> : <em>no client ID</em>}
      </TwoLines>
    ),
  },
  {
    title: 'User',
    cell: ({ user, clientHost: host, clientPort: port }) => (
      <TwoLines second={`${host.includes(':') ? `[${host}]` : host}:${port}`}>{user}</TwoLines>
    ),
  },
  {
    title: 'Broker',
    cell: ({ nodeId, listenerName }) => <TwoLines second={listenerName}>{nodeId}</TwoLines>,
  },
  {
    title: 'Opened',
    sort: 'opened',
    cell: ({ openedAt, isClosed }) => (
      <TwoLines second={isClosed ? 'closed' : ''}>{formatTime(openedAt)}</TwoLines>
    ),
  },
  rate('Requests', 'requests', ({ requests }) => formatCompact(requests)),
  rate('Received', 'in', ({ bytesIn }) => formatBytes(bytesIn)),
  rate('Sent', 'out', ({ bytesOut }) => formatBytes(bytesOut)),
  { title: 'Errors and throttling', kind: 'wide', sort: 'trouble', cell: client => <Trouble {...client} /> },
]

function Trouble({ user, errors, isMuted, mutedMs }: Client) {
  if (errors.length === 0 && mutedMs === 0) return <span class="muted">–</span>
  return (
    <ul class="clients-trouble">
      {mutedMs > 0 && (
        <li>
          <Badge tone={isMuted ? 'warn' : 'plain'}>{isMuted ? 'Throttled' : 'Was throttled'}</Badge>
          <small class="muted"> {formatDuration(mutedMs)} in total</small>
        </li>
      )}
      {errors.map(({ api, error, topic, count, at }) => (
        <li key={`${api} ${error} ${topic}`}>
          <code class="bad">{error}</code>{' '}
          {error.endsWith('_AUTHORIZATION_FAILED') && <a href={href('refusals', { filter: user })}>Why?</a>}
          <small class="muted clip">
            {formatTime(at)} · {count > 1 && `${formatCount(count)} × `}
            {api}
            {topic && ` · ${topic}`}
          </small>
        </li>
      ))}
    </ul>
  )
}
