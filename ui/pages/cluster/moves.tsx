/** Shows the partitions that move between brokers and the balancer's reasons, and lets the user move one. */
import { useState } from 'preact/hooks'
import { change, type Output } from '../../data/api.ts'
import { useLive, useQuery } from '../../data/hooks.ts'
import { href, setParameters } from '../../data/view.ts'
import { formatCount, formatTime } from '../../parts/format.ts'
import { DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { Badge, Card, Empty, Loaded, Notice } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { type Column, Table } from '../../parts/table.tsx'

type All = Output<'GET /moves'>
type Planned = All['planned'][number]
type Move = Omit<Planned, 'reason'>

const REASONS: Readonly<Record<Planned['reason'], string>> = {
  drained: 'One of its brokers is being drained.',
  away: 'One of its brokers has been offline for a long time.',
  factor: 'It has fewer replicas than the topic’s other partitions.',
  spread: 'Its replicas share a host or a rack.',
  disk: 'A disk on one of its brokers is over 80 % full.',
  replicas: 'Replicas are unevenly distributed across the brokers.',
  leaders: 'Leaders are unevenly distributed across the brokers.',
  retreat: 'An earlier move is being cancelled because its target is offline or full.',
}

const MODES = {
  all: 'The balancer distributes replicas and leaders evenly, and replaces the replicas of lost brokers.',
  leaders:
    'With loggerhead.balance.mode=leaders, the balancer only moves replicas off brokers that are being ' +
    'drained.',
  off: 'With loggerhead.balance.mode=off, the balancer only moves replicas off draining brokers.',
}

const keyOf = ({ topic, partition, at }: Move & { at?: number }) => `${topic} ${partition} ${at}`
const firstOf = (rows: readonly unknown[], count: number) =>
  count > rows.length ? ` Showing the first ${rows.length} of ${formatCount(count)}.` : ''

export function Moves() {
  return (
    <Loaded query={useLive('GET /moves', {}, 1_000)}>
      {({ running, runningCount, planned, plannedCount, recent, balancer, silent }) =>
        balancer ? (
          <>
            <SilentBrokers silent={silent} />
            <Card
              title="In progress"
              about={
                'The old replica is removed only after the new one is in ' +
                `sync.${firstOf(running, runningCount)}`
              }
            >
              <Table
                label="Moves in progress"
                rows={running}
                keyOf={keyOf}
                columns={RUNNING}
                empty={<p>No partitions are moving.</p>}
              />
            </Card>
            <Card
              title="Planned by the balancer"
              about={MODES[balancer.mode] + firstOf(planned, plannedCount)}
            >
              <Table
                label="Planned moves"
                rows={planned}
                keyOf={keyOf}
                columns={[PARTITION, REPLICAS, REASON]}
                empty={<p>No moves are planned.</p>}
              />
            </Card>
            <Card title="Recent balancer moves" about={`Showing moves since ${formatTime(balancer.since)}.`}>
              <Table
                label="Recent moves"
                rows={recent}
                keyOf={keyOf}
                columns={RECENT}
                empty={<p>The balancer has not moved any partitions.</p>}
              />
            </Card>
          </>
        ) : (
          <Card>
            <Empty icon="cluster" title="This is a single broker">
              In a cluster, the balancer moves partitions onto new brokers and off lost ones, and this page
              explains each move. To try it, run <code>loggerhead start --nodes 3</code>.
            </Empty>
          </Card>
        )
      }
    </Loaded>
  )
}

/** Brokers as chips. Those that `others` lacks are marked. */
function Chips({
  ids,
  others = ids,
  mark,
}: {
  ids: readonly number[]
  others?: readonly number[]
  mark?: string
}) {
  return (
    <>
      {ids.map(id => (
        <span key={id} class={`cluster-chip ${others.includes(id) ? '' : mark}`}>
          {id}
        </span>
      ))}
    </>
  )
}

const PARTITION: Column<Move> = {
  title: 'Partition',
  cell: ({ topic, partition }) => (
    <a class="clip cluster-partition" href={href('raft', { topic, partition })}>
      {topic}-{partition}
    </a>
  ),
}
const REPLICAS: Column<Move> = {
  title: 'Brokers',
  cell: ({ from, to }) => (
    <span class="cluster-move" role="img" aria-label={`from ${from.join(', ')} to ${to.join(', ')}`}>
      <Chips ids={from} others={to} mark="cluster-leaving" />
      <Icon name="arrow" />
      <Chips ids={to} others={from} mark="cluster-joining" />
    </span>
  ),
}
const REASON: Column<Planned> = { title: 'Reason', kind: 'wide', cell: ({ reason }) => REASONS[reason] }
const RECENT: Column<All['recent'][number]>[] = [
  PARTITION,
  REPLICAS,
  REASON,
  { title: 'Started', cell: ({ at }) => formatTime(at) },
]
const RUNNING: Column<All['running'][number]>[] = [
  PARTITION,
  REPLICAS,
  {
    title: 'Reason',
    kind: 'wide',
    cell: ({ reason, isByBalancer, from, to }) => {
      if (reason) return REASONS[reason]
      if (from.join() === to.join()) return 'A lost or corrupt replica is being replaced.'
      return isByBalancer ? 'Started by a previous controller.' : 'Requested by a user.'
    },
  },
  {
    title: 'Step',
    cell: ({ copying }) => (
      <Badge tone="accent">{copying.length > 0 ? `Copying to ${copying.join(', ')}` : 'Handing over'}</Badge>
    ),
  },
  {
    title: 'Actions',
    kind: 'actions',
    cell: ({ topic, partition, from }) => (
      <DialogButton
        label="Cancel move"
        name={`Cancel the move of ${topic}-${partition}`}
        kind="quiet"
        title={`Cancel the move of ${topic}-${partition}?`}
        submit="Cancel the move"
        onSubmit={() => change('POST /moves', { topic, partition, brokers: null })}
      >
        <p>The partition returns to brokers {from.join(', ')}.</p>
      </DialogButton>
    ),
  },
]

export function MovePartition() {
  const move = async (values: Values) => {
    const brokers = values('brokers').match(/\d+/g)?.map(Number) ?? []
    await change('POST /moves', { topic: values('topic'), partition: Number(values('partition')), brokers })
    toast('Move started.')
    setParameters({ tab: 'moves', filter: '', skip: '' })
  }
  return (
    <DialogButton
      label="Move partition"
      kind="primary"
      title="Move a partition"
      submit="Move"
      onSubmit={move}
    >
      <MoveFields />
    </DialogButton>
  )
}

function MoveFields() {
  const [topic, setTopic] = useState('')
  const [partition, setPartition] = useState('0')
  const [brokers, setBrokers] = useState('')
  // Asked only when the field is left: each prefix of the name would be a request, and perhaps a refusal.
  const { data, error, isStale } = useQuery(
    'GET /placement',
    topic ? { topic, partition: Number(partition) } : undefined,
  )
  const now = isStale ? undefined : data
  const count = brokers.match(/\d+/g)?.length ?? 0
  return (
    <>
      <div class="fields">
        <Field label="Topic">
          <input
            name="topic"
            required
            autocomplete="off"
            onBlur={event => setTopic(event.currentTarget.value)}
          />
        </Field>
        <Field label="Partition">
          <input
            name="partition"
            type="number"
            min="0"
            required
            value={partition}
            onInput={event => setPartition(event.currentTarget.value)}
          />
        </Field>
      </div>
      <p class="cluster-move muted" role="status">
        {now ? (
          <>
            Current replicas: <Chips ids={now.replicas} />
          </>
        ) : (
          (error?.message ?? 'Enter a topic to see the partition’s current replicas.')
        )}
      </p>
      <Field
        label="New replicas"
        hint="Broker IDs, with the preferred leader first. The balancer will no longer move this partition."
      >
        <input
          name="brokers"
          required
          pattern=" *\d+([, ]+\d+)* *"
          autocomplete="off"
          placeholder={now?.replicas.join(', ')}
          onInput={event => setBrokers(event.currentTarget.value)}
        />
      </Field>
      {now && count > 0 && count < now.replicas.length && (
        <Notice tone="warn">
          This reduces the number of replicas from {now.replicas.length} to {count}.
        </Notice>
      )}
    </>
  )
}
