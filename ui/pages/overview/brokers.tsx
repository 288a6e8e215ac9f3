/** The brokers, and the checks of their health with the reasons of those that fail. */
import type { ComponentChildren } from 'preact'
import type { Output } from '../../data/api.ts'
import { formatBytes, formatCount, plural } from '../../parts/format.ts'
import { Icon } from '../../parts/icon.tsx'
import { Badge, Card, MeteredFigure } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Rate } from '../topics/columns.tsx'

type Cluster = Output<'GET /overview'>
type Broker = Cluster['brokers'][number]
type Answering = Extract<Broker, { silence: undefined }>
type Finding = { check: string; tone: 'good' | 'warn' | 'bad'; reason?: string; nodeId?: number }

const SILENCES = { down: 'down', timeout: 'no response', level: 'unknown', failed: 'unknown' }
const REASONS_MAX = 3

export function addressOf({ host, port }: Answering['listeners'][number]): string {
  return `${host.includes(':') ? `[${host}]` : host || location.hostname}:${port}`
}

export function Brokers({ brokers, controllerId, seesCluster }: Cluster) {
  const cellOf =
    (show: (details: NonNullable<Answering['details']>) => ComponentChildren) => (broker: Broker) =>
      broker.silence || !broker.details ? <span class="muted">–</span> : show(broker.details)
  const details: Column<Broker>[] = [
    {
      title: 'Leaders',
      kind: 'number',
      cell: cellOf(one => `${formatCount(one.leaders)} of ${formatCount(one.replicas)}`),
    },
    { title: 'Written', kind: 'number', cell: cellOf(one => <Rate bytes={one.bytesIn} />) },
    { title: 'Read', kind: 'number', cell: cellOf(one => <Rate bytes={one.bytesOut} />) },
    { title: 'Stored', kind: 'number', cell: cellOf(one => formatBytes(one.bytes)) },
    { title: 'Disk', kind: 'number', cell: cellOf(one => <Disk {...one} />) },
  ]
  const hasDisks = brokers.some(broker => !broker.silence && broker.details?.disks.length)
  const columns: Column<Broker>[] = [
    { title: 'Broker', kind: 'wide', cell: broker => <Name broker={broker} controllerId={controllerId} /> },
    ...(seesCluster ? details.filter(({ title }) => title !== (hasDisks ? 'Read' : 'Disk')) : []),
  ]
  return (
    <Card
      title="Brokers"
      about={!seesCluster && 'Viewing load and disk usage requires DESCRIBE on the cluster.'}
    >
      <Table label="Brokers" rows={brokers} columns={columns} keyOf={broker => broker.nodeId} />
    </Card>
  )
}

function Name({ broker, controllerId }: { broker: Broker; controllerId: number }) {
  const listener = broker.silence ? undefined : broker.listeners[0]
  const trouble = broker.silence
    ? SILENCES[broker.silence]
    : broker.checks.some(({ ok }) => !ok) && 'not ready'
  const tone = broker.silence === 'down' || broker.silence === 'timeout' ? 'bad' : trouble ? 'warn' : 'accent'
  return (
    <span class="overview-broker">
      <strong class={tone}>{broker.nodeId}</strong>
      {listener && <span>{addressOf(listener)}</span>}
      {trouble && <Badge tone={tone}>{trouble}</Badge>}
      {broker.nodeId === controllerId && <Badge>Controller</Badge>}
    </span>
  )
}

/** Shows the fullest disk. Its bar is the used part. */
function Disk({ disks }: NonNullable<Answering['details']>) {
  const [disk] = [...disks].sort((a, b) => a.availableBytes / a.totalBytes - b.availableBytes / b.totalBytes)
  if (!disk) return <span class="muted">–</span>
  const { availableBytes, totalBytes, isAlerting, isRefusing } = disk
  const tone = isRefusing ? 'bad' : isAlerting ? 'warn' : 'accent'
  return (
    <MeteredFigure value={totalBytes - availableBytes} max={totalBytes} tone={tone}>
      {formatBytes(availableBytes)} free
    </MeteredFigure>
  )
}

function findingsOf({ brokers, underReplicated }: Cluster): Finding[] {
  const findings = brokers.flatMap((broker): Finding[] => {
    const { nodeId } = broker
    if (broker.silence) {
      const tone = SILENCES[broker.silence] === 'unknown' ? 'warn' : 'bad'
      return [{ check: 'brokers', tone, reason: broker.message }]
    }
    const disks = (broker.details?.disks ?? []).map(({ root, isAlerting, isRefusing }): Finding => {
      const reason = `${root} is ${isRefusing ? 'full, so writes are rejected' : 'almost full'}`
      return { check: 'disk space', tone: isRefusing ? 'bad' : isAlerting ? 'warn' : 'good', reason, nodeId }
    })
    const checks = broker.checks.map(
      ({ name: check, ok, reason }): Finding => ({
        check,
        tone: !ok ? 'bad' : reason ? 'warn' : 'good',
        reason,
        nodeId,
      }),
    )
    // The details also tell which disks are almost full.
    return [...checks.filter(({ check }) => check !== 'disk space' || disks.length === 0), ...disks]
  })
  const reason = `${plural(underReplicated, 'partition')} under-replicated`
  return underReplicated > 0 ? [...findings, { check: 'replication', tone: 'warn', reason }] : findings
}

function worstOf(findings: readonly Finding[]): Finding['tone'] {
  return (['bad', 'warn'] as const).find(tone => findings.some(one => one.tone === tone)) ?? 'good'
}

/** Sums up all checks. */
export function Verdict(cluster: Cluster) {
  const failed = findingsOf(cluster).filter(({ tone }) => tone !== 'good')
  const count = new Set(failed.map(({ check }) => check)).size
  return (
    <span class={`overview-verdict ${worstOf(failed)}`} role="status">
      {count === 0 ? 'Healthy' : plural(count, 'problem')}
    </span>
  )
}

export function Health(cluster: Cluster) {
  const all = findingsOf(cluster)
  const checks = [...new Set(all.map(({ check }) => check))].map(name => ({
    name,
    failed: all.filter(({ check, tone }) => check === name && tone !== 'good'),
  }))
  checks.sort((a, b) => Number(a.failed.length === 0) - Number(b.failed.length === 0))
  return (
    <Card title="Health">
      <ul class="overview-checks" aria-label="Health checks">
        {checks.map(({ name, failed }) => (
          <li key={name} class={failed.length > 0 ? 'overview-failed' : undefined}>
            <span class={worstOf(failed)}>
              <Icon name={failed.length > 0 ? 'warning' : 'check'} />
            </span>
            <div>
              <p class="sentence">{name}</p>
              {reasonsOf(failed).map(reason => (
                <p key={reason} class="sentence muted">
                  {reason}
                </p>
              ))}
            </div>
          </li>
        ))}
      </ul>
    </Card>
  )
}

/** Returns each reason once, with the brokers that give it. */
function reasonsOf(failed: readonly Finding[]): string[] {
  const reasons = [...new Set(failed.map(({ reason = '' }) => reason))].map(reason => {
    const ids = failed.flatMap(one => (one.reason === reason ? (one.nodeId ?? []) : []))
    return ids.length === 0
      ? reason
      : `${reason} (${ids.length > 1 ? 'brokers' : 'broker'} ${ids.join(', ')})`
  })
  const more = reasons.length - REASONS_MAX
  return more > 0 ? [...reasons.slice(0, REASONS_MAX), `and ${more} more`] : reasons
}
