/** One subscription: why it waits, its last attempts, its dead letters, and its options. */
import { change, type Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { href, navigate, useView } from '../../data/view.ts'
import { formatCount, formatDuration, formatTime, plural } from '../../parts/format.ts'
import { ChangeButton, DialogButton, toast } from '../../parts/forms.tsx'
import { Badge, Card, Empty, Facts, Loaded, Meter, Notice, Page, Stats, Tabs } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { STATES, type Subscription } from './state.tsx'

type Attempt = Output<'POST /subscription/test'>

const isDelivered = ({ status }: Attempt) => status >= 200 && status < 300

export default function SubscriptionPage() {
  const { name = '' } = useView().parameters
  const query = useLive('GET /subscription', { name }, 1_000)
  const parent = { title: 'Subscriptions', href: href('subscriptions') }
  return (
    <Page title={name.slice(0, 200)} parent={parent} actions={query.data && <Actions {...query.data} />}>
      <Loaded query={query}>
        {subscription => (
          <>
            <Troubles {...subscription} />
            <Figures {...subscription} />
            <Tabs
              tabs={{
                attempts: { title: 'Attempts', show: () => <Attempts {...subscription} /> },
                options: { title: 'Options', show: () => <Options {...subscription} /> },
              }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Actions({ name, deadLetterTopic, status }: Subscription) {
  const isPaused = status.state === 'paused'
  const test = async () => {
    const attempt = await change('POST /subscription/test', { name })
    if (attempt.status === 0) throw new Error(`The sink did not respond: ${attempt.response}`)
    toast(`The sink responded with status ${attempt.status}.`, isDelivered(attempt) ? 'good' : 'bad')
  }
  return (
    <>
      <ChangeButton label="Send test event" icon="subscriptions" onClick={test} />
      <ChangeButton
        label={isPaused ? 'Resume' : 'Pause'}
        icon={isPaused ? 'play' : 'pause'}
        onClick={() => change('POST /subscription/action', { name, action: isPaused ? 'resume' : 'pause' })}
      />
      {deadLetterTopic && status.deadLetters > 0 && (
        <DialogButton
          label="Redrive"
          icon="rebalances"
          title="Redrive the dead letters"
          submit="Redeliver"
          onSubmit={() => change('POST /subscription/action', { name, action: 'redrive' })}
        >
          <p class="muted">
            The sink will receive the dead letters in {deadLetterTopic} that have not been redriven yet. Other
            consumers of the topics will not see them again.
          </p>
        </DialogButton>
      )}
      <DialogButton
        label="Delete"
        name="Delete subscription"
        icon="trash"
        title="Delete the subscription"
        submit="Delete"
        confirm={name}
        onSubmit={async () => {
          await change('DELETE /subscription', { name })
          toast('Subscription deleted.')
          navigate('subscriptions')
        }}
      >
        <p class="muted">This deletes its position, pending retries and secret. Its dead letters are kept.</p>
      </DialogButton>
    </>
  )
}

/** Says why events wait or were not delivered, and how far a replay or a redrive has come. */
function Troubles({ status: { state, reason, job, lost, dropped, filterErrors } }: Subscription) {
  const done = job ? job.total - job.remaining : 0
  return (
    <>
      {reason && (
        <Notice tone={state === 'paused' ? 'accent' : 'warn'}>
          <p class="sentence">{reason}</p>
        </Notice>
      )}
      {lost > 0 && (
        <Notice tone="bad">
          The sink missed {plural(lost, 'record')}, deleted from the topic before delivery.
        </Notice>
      )}
      {dropped > 0 && <Notice tone="warn">Dropped without a dead letter: {plural(dropped, 'event')}.</Notice>}
      {filterErrors > 0 && (
        <Notice tone="warn">Skipped because of a filter error: {plural(filterErrors, 'event')}.</Notice>
      )}
      {job && job.remaining > 0 && (
        <Notice tone="accent">
          <span class="row">
            The {job.kind} has processed {formatCount(done)} of {plural(job.total, 'record')}.
            <Meter value={done} max={job.total} />
          </span>
        </Notice>
      )}
    </>
  )
}

function Figures({ deadLetterTopic: topic, status }: Subscription) {
  const { text, tone } = STATES[status.state]
  const { backlog, retries, deadLetters } = status
  return (
    <Stats
      items={[
        { label: 'State', value: text, tone, note: `on broker ${status.broker}` },
        {
          label: 'Pending',
          value: formatCount(backlog + retries),
          note: retries > 0 ? `${formatCount(retries)} awaiting a retry` : 'events in the backlog',
        },
        {
          label: 'Oldest',
          value: formatDuration(status.oldestEventAgeMs),
          note: 'pending event',
        },
        {
          label: 'Delivered',
          value: formatCount(status.delivered),
          note: plural(status.failedAttempts, 'failed attempt'),
        },
        {
          label: 'Dead letters',
          value: formatCount(deadLetters),
          tone: deadLetters > 0 ? 'warn' : undefined,
          note:
            topic && deadLetters > 0 ? (
              <a href={href('records', { topic })}>View them</a>
            ) : (
              'undeliverable events'
            ),
        },
      ]}
    />
  )
}

const ATTEMPT_COLUMNS: Column<Attempt>[] = [
  { title: 'Time', isMinor: true, cell: ({ time }) => formatTime(Date.parse(time)) },
  {
    title: 'Status',
    cell: row => <Badge tone={isDelivered(row) ? 'good' : 'bad'}>{row.status || 'No response'}</Badge>,
  },
  {
    title: 'Event',
    cell: ({ topic, partition, offset }) =>
      topic === '' ? (
        <span class="muted">test event</span>
      ) : (
        <a
          href={href('records', { topic, partition, from: offset })}
        >{`${topic}-${partition} @ ${offset}`}</a>
      ),
  },
  { title: 'Attempt', kind: 'number', isMinor: true, cell: row => row.attempt },
  { title: 'Duration', kind: 'number', isMinor: true, cell: row => formatDuration(row.durationMs) },
  {
    title: 'Response',
    kind: 'wide',
    cell: ({ response }) => <span class="mono muted">{response.slice(0, 200)}</span>,
  },
]

function Attempts({ name, status: { state, retries } }: Subscription) {
  const query = useLive('GET /subscription/attempts', { name })
  const retry = () => change('POST /subscription/action', { name, action: 'retry' })
  const empty = (
    <Empty icon="clock" title="No recent attempts">
      Requests to the sink appear here with their responses. Send a test event to check that the sink is
      ready.
    </Empty>
  )
  return (
    <Card
      title="Recent attempts"
      actions={
        state !== 'paused' && retries > 0 && <ChangeButton label="Retry now" icon="clock" onClick={retry} />
      }
    >
      <Loaded query={query}>
        {({ attempts: rows }) => (
          <Table
            label="Attempts"
            {...{ rows, empty }}
            columns={ATTEMPT_COLUMNS}
            keyOf={row => `${row.id} ${row.attempt} ${row.time}`}
          />
        )}
      </Loaded>
    </Card>
  )
}

function Options(subscription: Subscription) {
  const { name, topics, sink, filters = [], retry = [], rate, headerNames, user } = subscription
  const links = topics.map(name => (
    <a key={name} href={href('topic', { name })}>
      {name}
    </a>
  ))
  return (
    <Card>
      <Facts
        items={{
          Topics: <span class="row">{links}</span>,
          Sink: <code>{sink}</code>,
          Filters: filters.length > 0 ? <code>{JSON.stringify(filters)}</code> : 'none',
          Format: subscription.format,
          Ordering: subscription.ordering === 'partition' ? 'per partition' : 'any',
          'Retry delays': retry.join(', ') || 'none',
          Timeout: subscription.timeout,
          Requests: `up to ${subscription.concurrency} concurrent${rate ? `, ${rate} per second` : ''}`,
          Headers: headerNames.length > 0 && headerNames.join(', '),
          'Dead letters': subscription.deadLetterTopic ?? 'dropped',
          'Runs as': user,
        }}
      />
      <p class="muted">
        To change these options, run <code>loggerhead subscription create {name} --replace</code> with the
        full set of options.
      </p>
    </Card>
  )
}
