/** The leases of the store as they count down, and the keys that its clients watch on each broker. */
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { formatCount, plural } from '../../parts/format.ts'
import { Badge, Card, Code, Empty, Loaded } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { type Column, Pager, Table, useListing } from '../../parts/table.tsx'
import { Countdown, KeyLink } from './parts.tsx'

const LEASE_COLUMNS: Column<Output<'GET /store/leases'>['rows'][number]>[] = [
  { title: 'Lease', cell: ({ id }) => <code>{id}</code> },
  { title: 'Expires in', cell: lease => <Countdown {...lease} /> },
  {
    title: 'Keys',
    kind: 'wide',
    cell: ({ keys, hasMoreKeys }) => (
      <span class="row keys-leased">
        {keys.map(({ key, isCut }) => (
          <KeyLink key={key} name={key} isCut={isCut} />
        ))}
        {(hasMoreKeys || keys.length === 0) && <span class="muted">{hasMoreKeys ? 'and more' : 'none'}</span>}
      </span>
    ),
  },
]

export function Leases() {
  const { skip, limit } = useListing()
  return (
    <Card
      title="Leases"
      about="When a lease expires, its keys are deleted. A lease without keys is often a client session."
    >
      <Loaded query={useLive('GET /store/leases', { skip, limit }, 1_000)}>
        {({ rows, total }) => (
          <>
            <Table
              label="Leases"
              rows={rows}
              columns={LEASE_COLUMNS}
              keyOf={({ id }) => id}
              empty={
                <Empty icon="clock" title="No leases">
                  Leases are used by locks, elections and keys with a time to live.
                </Empty>
              }
            />
            <Pager total={total} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

const WATCHER_COLUMNS: Column<Output<'GET /store/watchers'>['rows'][number]>[] = [
  { title: 'Kind', cell: ({ kind }) => <Badge>{kind}</Badge> },
  {
    title: 'Keys',
    kind: 'wide',
    cell: ({ kind, from, to }) => {
      if (kind === 'range')
        return (
          <>
            <code>{from}</code> up to {to ? <code>{to}</code> : 'the end'}
          </>
        )
      return from === '' ? 'All keys' : <code>{from}</code>
    },
  },
  { title: 'Broker', kind: 'number', cell: ({ nodeId }) => nodeId },
  { title: 'Watchers', kind: 'number', cell: ({ watchers }) => formatCount(watchers) },
]

export function Watchers() {
  const query = useLive('GET /store/watchers', {})
  return (
    <Card
      title={query.data ? plural(query.data.watchers, 'watcher') : 'Watchers'}
      about="A watcher is a client that is notified when certain keys change."
    >
      <Loaded query={query}>
        {({ rows, silent }) => (
          <>
            <SilentBrokers silent={silent} />
            <Table
              label="Watchers"
              rows={rows}
              columns={WATCHER_COLUMNS}
              keyOf={({ nodeId, from, to }) => JSON.stringify([nodeId, from, to])}
              empty={
                <Empty icon="overview" title="No active watchers">
                  <Code>npx loggerhead kv watch --prefix config/</Code>
                </Empty>
              }
            />
          </>
        )}
      </Loaded>
    </Card>
  )
}
