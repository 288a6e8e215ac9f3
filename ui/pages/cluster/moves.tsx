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
  drained: 'One of its brokers is being emptied.',
  away: 'One of its brokers has been away for a long time.',
  factor: 'It has fewer replicas than the rest of its topic.',
  spread: 'Its replicas share a host or a rack.',
  disk: 'The disk of one of its brokers is over 80 % full.',
  replicas: 'The brokers have unequal numbers of replicas.',
  leaders: 'The brokers lead unequal numbers of partitions.',
  retreat: 'An earlier move is given up, because its target is away or full.',
}

const MODES = {
  all: 'The balancer evens out replicas and leaders, and replaces those of lost brokers.',
  leaders:
    'With loggerhead.balance.mode=leaders, the balancer moves replicas only from brokers that are being emptied.',
  off: 'With loggerhead.balance.mode=off, the balancer moves replicas only from brokers that are being emptied.',
}

const keyOf = ({ topic, partition, at }: Move & { at?: number }) => `${topic} ${partition} ${at}`
const firstOf = (rows: readonly unknown[], count: number) =>
  count > rows.length ? ` These are the first ${rows.length} of ${formatCount(count)}.` : ''

export function Moves() {
  return (
    <Loaded query={useLive('GET /moves', {}, 1_000)}>
      {({ running, runningCount, planned, plannedCount, recent, balancer, silent }) =>
        balancer ? (
          <>
            <SilentBrokers silent={silent} />
            <Card
              title="Running"
              about={`An old replica goes only after the new one is in sync.${firstOf(running, runningCount)}`}
            >
              <Table
                label="Running moves"
                rows={running}
                keyOf={keyOf}
                columns={RUNNING}
                empty={<p>No partition is moving.</p>}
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
                empty={<p>No move is waiting.</p>}
              />
            </Card>
            <Card
              title="Recent moves of the balancer"
              about={`Recorded since ${formatTime(balancer.since)}.`}
            >
              <Table
                label="Recent moves"
                rows={recent}
                keyOf={keyOf}
                columns={RECENT}
                empty={<p>It has moved nothing.</p>}
              />
            </Card>
          </>
        ) : (
          <Card>
            <Empty icon="cluster" title="This broker runs alone">
              In a cluster, the balancer moves partitions to new brokers and away from lost ones, and says
              here why. Try it with <code>loggerhead start --nodes 3</code>.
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
  { title: 'Begun', cell: ({ at }) => formatTime(at) },
]
const RUNNING: Column<All['running'][number]>[] = [
  PARTITION,
  REPLICAS,
  {
    title: 'Reason',
    kind: 'wide',
    cell: ({ reason, isByBalancer, from, to }) => {
      if (reason) return REASONS[reason]
      if (from.join() === to.join()) return 'A lost or damaged replica is being replaced.'
      return isByBalancer ? 'An earlier controller has begun it.' : 'It was requested.'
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
        label="Undo"
        name={`Undo the move of ${topic}-${partition}`}
        kind="quiet"
        title={`Undo the move of ${topic}-${partition}?`}
        submit="Undo"
        onSubmit={() => change('POST /moves', { topic, partition, brokers: null })}
      >
        <p>The partition returns to the brokers {from.join(', ')}.</p>
      </DialogButton>
    ),
  },
]

export function MovePartition() {
  const move = async (values: Values) => {
    const brokers = values('brokers').match(/\d+/g)?.map(Number) ?? []
    await change('POST /moves', { topic: values('topic'), partition: Number(values('partition')), brokers })
    toast('The move has begun.')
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
            It is on <Chips ids={now.replicas} />
          </>
        ) : (
          (error?.message ?? 'Name a topic to see where the partition is.')
        )}
      </p>
      <Field
        label="New brokers"
        hint="The preferred leader comes first. The balancer then leaves this partition alone."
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
          This lowers the number of replicas from {now.replicas.length} to {count}.
        </Notice>
      )}
    </>
  )
}
