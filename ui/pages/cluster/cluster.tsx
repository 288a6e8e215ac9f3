/** The page Cluster: the brokers with their disks and settings, and what goes on between them. */
import { change, type Output } from '../../data/api.ts'
import { useLive, useQuery } from '../../data/hooks.ts'
import { session } from '../../data/session.ts'
import { href, setParameters, useView } from '../../data/view.ts'
import { ConfigTable } from '../../parts/configs.tsx'
import { formatBytes, formatCount, plural } from '../../parts/format.ts'
import { DialogButton, Field, toast, type Values } from '../../parts/forms.tsx'
import { Badge, Card, Loaded, Meter, Page, Stats, Tabs } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Certificates } from './certificates.tsx'
import { Gossip } from './gossip.tsx'
import { MovePartition, Moves } from './moves.tsx'
import { Transactions } from './transactions.tsx'

export type Broker = Output<'GET /cluster'>['brokers'][number]
type LogDir = NonNullable<Broker['state']>['logDirs'][number] & { nodeId: number }

export default function Cluster() {
  const actions = (
    <>
      <DialogButton label="Elect leaders" title="Elect the preferred leaders" submit="Elect" onSubmit={elect}>
        <p>
          Moves the leadership of each partition to its first replica, if that replica is in sync. No records
          are lost, and clients switch to the new leaders automatically.
        </p>
      </DialogButton>
      <MovePartition />
    </>
  )
  return (
    <Page title="Cluster" about={<code>{session.value!.clusterId}</code>} actions={actions}>
      <Tabs
        tabs={{
          brokers: { title: 'Brokers', show: () => <Brokers /> },
          moves: { title: 'Reassignments', show: () => <Moves /> },
          transactions: { title: 'Transactions', show: () => <Transactions /> },
          settings: { title: 'Settings', show: () => <Settings /> },
        }}
      />
    </Page>
  )
}

async function elect(): Promise<void> {
  const { elected, failed, failures } = await change('POST /elections', {})
  const done = `${plural(elected, 'partition has', 'partitions have')} a new leader.`
  if (failed === 0)
    return toast(elected === 0 ? 'Every partition is already led by its preferred leader.' : done)
  const { topic, partition, message } = failures[0]!
  throw new Error(`${done} The election failed for ${formatCount(failed)}. ${topic}-${partition}: ${message}`)
}

function Brokers() {
  return (
    <Loaded query={useLive('GET /cluster', {}, 1_000)}>
      {({ brokers, featureLevel, movingCount }) => {
        const answering = brokers.filter(({ state }) => state).length
        const controller = brokers.find(({ state }) => state?.isController)?.nodeId
        const versions = [...new Set(brokers.flatMap(({ state }) => state?.version ?? []))]
        const logDirs = brokers.flatMap(
          ({ nodeId, state }) => state?.logDirs.map(one => ({ nodeId, ...one })) ?? [],
        )
        return (
          <>
            <Stats
              items={[
                {
                  label: 'Brokers responding',
                  value: `${answering} of ${brokers.length}`,
                  tone: answering < brokers.length ? 'bad' : undefined,
                },
                {
                  label: 'Controller',
                  value: controller === undefined ? 'None' : `Broker ${controller}`,
                  tone: controller === undefined ? 'bad' : undefined,
                },
                { label: 'Partitions moving', value: formatCount(movingCount) },
                {
                  label: 'Version',
                  value: versions.length > 1 ? 'Mixed' : (versions[0] ?? '–'),
                  tone: versions.length > 1 ? 'warn' : undefined,
                },
                { label: 'Feature level', value: featureLevel },
              ]}
            />
            {brokers.length > 1 && <Gossip brokers={brokers} />}
            <Card title="Brokers">
              <Table label="Brokers" rows={brokers} keyOf={({ nodeId }) => nodeId} columns={BROKER_COLUMNS} />
            </Card>
            <Certificates brokers={brokers} />
            <Card title="Log directories">
              <Table
                label="Log directories"
                rows={logDirs}
                keyOf={one => `${one.nodeId} ${one.path}`}
                columns={DIR_COLUMNS}
              />
            </Card>
          </>
        )
      }}
    </Loaded>
  )
}

const SILENCES = { down: 'Unreachable', timeout: 'Not responding', level: 'Unknown', failed: 'Unknown' }

const BROKER_COLUMNS: Column<Broker>[] = [
  { title: 'Broker', cell: ({ nodeId }) => <strong>{nodeId}</strong> },
  {
    title: 'State',
    kind: 'wide',
    cell: ({ state, silent, registration }) => (
      <span class="row">
        {silent ? <Badge tone="bad">{SILENCES[silent.silence]}</Badge> : <Badge tone="good">Running</Badge>}
        {silent && SILENCES[silent.silence] === 'Unknown' && <span class="muted">{silent.message}</span>}
        {state?.isController && <Badge tone="accent">Controller</Badge>}
        {registration?.isDrained && <Badge tone="warn">Draining</Badge>}
      </span>
    ),
  },
  { title: 'Address', cell: ({ registration }) => <code>{registration?.addresses.join(', ') || '–'}</code> },
  { title: 'Rack', cell: ({ registration }) => registration?.rack ?? '–' },
  { title: 'Version', cell: ({ state }) => state?.version ?? '–' },
  { title: 'Leaders', kind: 'number', cell: ({ state }) => formatCount(state?.leaders) },
  {
    title: 'Replicas',
    kind: 'number',
    cell: ({ state }) => formatCount(state?.logDirs.reduce((sum, one) => sum + one.replicas, 0)),
  },
  {
    title: 'Busy',
    kind: 'number',
    cell: ({ state }) => (state?.busyShare == null ? '–' : `${Math.round(100 * state.busyShare)} %`),
  },
  {
    title: 'Settings',
    kind: 'actions',
    cell: ({ nodeId, state }) =>
      state && <a href={href('cluster', { tab: 'settings', broker: nodeId })}>Settings</a>,
  },
]

const DIR_COLUMNS: Column<LogDir>[] = [
  { title: 'Broker', cell: ({ nodeId }) => <strong>{nodeId}</strong> },
  {
    title: 'Path',
    kind: 'wide',
    cell: ({ path, isOffline, isCordoned }) => (
      <>
        <code>{path}</code> {isOffline && <Badge tone="bad">Offline</Badge>}{' '}
        {isCordoned && <Badge tone="warn">Cordoned</Badge>}
      </>
    ),
  },
  { title: 'Replicas', kind: 'number', cell: ({ replicas }) => formatCount(replicas) },
  { title: 'Size', kind: 'number', cell: ({ bytes }) => formatBytes(bytes) },
  {
    title: 'Disk usage',
    cell: ({ freeBytes: free, totalBytes: total }) =>
      free === null || !total ? (
        '–'
      ) : (
        <>
          <Meter
            value={total - free}
            max={total}
            tone={free < total / 10 ? 'bad' : free < total / 5 ? 'warn' : 'accent'}
          />{' '}
          {Math.round(100 * (1 - free / total))} % <span class="muted">of {formatBytes(total)}</span>
        </>
      ),
  },
]

function Settings() {
  const own = session.value!.nodeId
  const { broker = String(own) } = useView().parameters
  const ids = useQuery('GET /cluster', {}).data?.brokers.map(({ nodeId }) => nodeId) ?? [own]
  return (
    <>
      <div class="row">
        <label class="row">
          Settings for
          <select
            value={broker}
            onChange={event => setParameters({ broker: event.currentTarget.value, skip: '' })}
          >
            <option value="all">all brokers</option>
            {ids.map(id => (
              <option key={id} value={id}>
                broker {id}
              </option>
            ))}
          </select>
        </label>
        {broker === 'all' && <AddSetting />}
      </div>
      <ConfigTable key={broker} type="broker" name={broker === 'all' ? '' : broker} />
    </>
  )
}

/** Kafka lists only those settings of all brokers that are set, so a new one has no row to edit. */
function AddSetting() {
  const set = (values: Values) =>
    change('PATCH /configs', { type: 'broker', name: '', setting: values('setting'), value: values('value') })
  return (
    <DialogButton
      label="Add setting"
      icon="plus"
      title="Set a value for all brokers"
      submit="Set"
      onSubmit={set}
    >
      <Field label="Setting" hint="Takes effect immediately on every broker that does not override it.">
        <input name="setting" required autocomplete="off" placeholder="loggerhead.balance.mode" />
      </Field>
      <Field label="Value">
        <input name="value" autocomplete="off" />
      </Field>
    </DialogButton>
  )
}
