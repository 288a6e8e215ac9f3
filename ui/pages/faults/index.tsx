/** The page on which a developer breaks requests and brokers on purpose, to see how clients cope. */
import { useState } from 'preact/hooks'
import { describeFault, type Fault, type Faults, faults } from '../../data/faults.ts'
import { useQuery } from '../../data/hooks.ts'
import { session } from '../../data/session.ts'
import { useStore } from '../../data/store.ts'
import { href } from '../../data/view.ts'
import { BrokerControls } from '../../parts/broker-controls.tsx'
import { Countdown, removeFaults } from '../../parts/fault-banner.tsx'
import { formatCount } from '../../parts/format.ts'
import { ChangeButton, Dialog } from '../../parts/forms.tsx'
import { Icon } from '../../parts/icon.tsx'
import { Badge, Card, Code, Empty, Loaded, Page } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { codeOf } from './code.ts'
import { NewFault } from './new-fault.tsx'

const STATES = {
  running: { title: 'Running', tone: 'good' },
  starting: { title: 'Starting', tone: 'accent' },
  frozen: { title: 'Frozen', tone: 'warn' },
  down: { title: 'Down', tone: 'bad' },
} as const

export default function FaultsPage() {
  const query = useStore(faults)
  return (
    <Page
      title="Faults"
      about="Inject failures to test how your clients handle them. Each fault expires after five minutes."
    >
      <Loaded query={useQuery('GET /faults/choices', {})}>
        {choices => (
          <Loaded query={query}>
            {data => (
              <>
                {data.brokers.length > 0 && <Brokers brokers={data.brokers} />}
                <NewFault choices={choices} />
                <FaultList faults={data.faults} brokerCount={choices.brokers.length} />
              </>
            )}
          </Loaded>
        )}
      </Loaded>
    </Page>
  )
}

function Brokers({ brokers }: Pick<Faults, 'brokers'>) {
  const about = (
    <>
      A killed broker closes its connections. A frozen broker keeps them open but stops responding. Watch the
      resulting election on the <a href={href('raft')}>Raft page</a>.
    </>
  )
  return (
    <Card title="Brokers" about={about}>
      <ul class="fault-brokers" aria-label="Brokers">
        {brokers.map(broker => (
          <li key={broker.nodeId} class={STATES[broker.state].tone}>
            <Icon name="cluster" />
            <strong>Broker {broker.nodeId}</strong>
            <Badge tone={STATES[broker.state].tone}>{STATES[broker.state].title}</Badge>
            <p class="muted">{noteOn(broker)}</p>
            <BrokerControls nodeId={broker.nodeId} />
          </li>
        ))}
      </ul>
    </Card>
  )
}

function noteOn({ nodeId, state, endsAt, actions, consolePort }: Faults['brokers'][number]) {
  if (endsAt !== undefined)
    return (
      <>
        Returns in <Countdown to={endsAt} />
      </>
    )
  if (state === 'down') return 'Stopped by your program'
  if (state === 'starting') return 'Catching up'
  if (actions.length === 0) return 'The last broker must keep running'
  return nodeId === session.value!.nodeId ? 'Serving this page' : `Console on port ${consolePort}`
}

function FaultList({ faults, brokerCount }: Pick<Faults, 'faults'> & { brokerCount: number }) {
  const [shown, show] = useState<Fault>()
  const brokers: Column<Fault> = {
    title: 'Brokers',
    cell: ({ brokers }) => (brokers.length === brokerCount ? 'All' : brokers.join(', ')),
  }
  const columns: Column<Fault>[] = [
    { title: 'Fault', kind: 'wide', cell: describeFault },
    ...(brokerCount > 1 ? [brokers] : []),
    { title: 'Hits', kind: 'number', cell: ({ hits }) => formatCount(hits) },
    {
      title: 'Expires in',
      kind: 'number',
      cell: ({ isActive, endsAt }) => (isActive ? <Countdown to={endsAt} /> : <Badge>Ended</Badge>),
    },
    {
      title: 'Actions',
      kind: 'actions',
      cell: fault => (
        <>
          <button type="button" class="quiet" onClick={() => show(fault)}>
            Code
          </button>
          <ChangeButton label="Remove" kind="quiet" onClick={() => removeFaults(fault.id)} />
        </>
      ),
    },
  ]
  const empty = (
    <Empty icon="faults" title="No request faults">
      Inject a fault above. It is listed here with the number of requests it has affected.
    </Empty>
  )
  return (
    <Card
      title="Injected faults"
      about="Faults do not affect the console’s own requests, so the other pages keep working."
    >
      <Table label="Injected faults" rows={faults} columns={columns} keyOf={({ id }) => id} empty={empty} />
      {shown && (
        <Dialog title="Inject this fault in a test" isWide onClose={() => show(undefined)}>
          <Code>{codeOf(shown, brokerCount > 1 ? shown.brokers : undefined)}</Code>
        </Dialog>
      )}
    </Card>
  )
}
