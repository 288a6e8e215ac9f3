/** Draws the segments of a log to scale, and says what retention and compaction do with them next. */
import { formatBytes, formatCount, formatDuration, formatTime, plural } from '../../parts/format.ts'
import { Empty } from '../../parts/layout.tsx'
import { Table } from '../../parts/table.tsx'
import type { Log } from './log.ts'
import { Tiers } from './tiers.tsx'

type Segment = Log['segments'][number]

const STATES = {
  deleted: 'before the log start',
  expired: 'due for deletion',
  cleaned: 'compacted',
  sealed: 'sealed',
  active: 'active',
}

function stateOf(segment: Segment, log: Log, isLeader: boolean): keyof typeof STATES {
  const { endOffset, bytes } = segment
  const isActive = segment === log.segments.at(-1)
  if (isActive && bytes === 0) return 'active'
  if (endOffset <= log.startOffset) return 'deleted'
  if (isLeader && endOffset <= (log.retention?.nextStartOffset ?? 0)) return 'expired'
  if (isActive) return 'active'
  return endOffset <= (log.compaction?.cleanedTo ?? 0) ? 'cleaned' : 'sealed'
}

export function Segments({ log, isLeader }: { log: Log; isLeader: boolean }) {
  const segments = log.segments.map(segment => ({ ...segment, state: stateOf(segment, log, isLeader) }))
  if (log.endOffset === 0)
    return (
      <Empty icon="storage" title="This log has no records yet">
        The first record creates a segment, which can grow to {formatBytes(log.segmentBytes)}.
      </Empty>
    )
  const expired = segments.filter(({ state }) => state === 'expired')
  const present = Object.entries(STATES).filter(([name]) => segments.some(({ state }) => state === name))
  const summary = `${plural(sumOf(segments, 'count'), 'segment')}, ${formatBytes(log.sizeBytes)}`
  return (
    <>
      {log.tier && <Tiers log={log} tier={log.tier} />}
      <figure class="storage-log">
        <div class="storage-strip" role="img" aria-label={summary}>
          {segments.map(({ baseOffset, bytes, count, state }) => (
            <span
              key={baseOffset}
              class={`storage-${state}`}
              style={{ flexGrow: Math.max(1, bytes) }}
              title={`${plural(count, 'segment')} from offset ${formatCount(baseOffset)}, ${formatBytes(bytes)}`}
            >
              <span>{formatBytes(bytes)}</span>
            </span>
          ))}
        </div>
        <figcaption class="muted">
          <span>offset {formatCount(segments[0]?.baseOffset)}</span>
          <span>{summary}</span>
          <span>offset {formatCount(log.endOffset)}</span>
        </figcaption>
      </figure>
      <p class="storage-legend muted">
        {present.map(([name, text]) => (
          <span key={name} class={`storage-${name}`}>
            {text}
          </span>
        ))}
      </p>
      <div class="storage-notes">
        {log.tier && <Note title="Retention" sentences={historyOf(log.tier)} />}
        <Note
          title={log.tier ? 'Local retention' : 'Retention'}
          sentences={retentionOf(log, expired, isLeader)}
        />
        <Note title="Compaction" sentences={compactionOf(log)} />
      </div>
      <details class="storage-files">
        <summary>All segments</summary>
        <SegmentTable segments={segments} />
      </details>
    </>
  )
}

function Note({ title, sentences: [first, ...rest] }: { title: string; sentences: string[] }) {
  return (
    <section aria-label={title}>
      <h3 class="muted">{title}</h3>
      <strong>{first}</strong>
      <p class="muted">{rest.join(' ')}</p>
    </section>
  )
}

function SegmentTable({ segments }: { segments: (Segment & { state: keyof typeof STATES })[] }) {
  return (
    <Table
      label="Segments"
      rows={segments}
      keyOf={({ baseOffset }) => baseOffset}
      columns={[
        { title: 'From offset', kind: 'number', cell: ({ baseOffset }) => formatCount(baseOffset) },
        { title: 'Offsets', kind: 'number', cell: row => formatCount(row.endOffset - row.baseOffset) },
        { title: 'Size', kind: 'number', cell: ({ bytes }) => formatBytes(bytes) },
        { title: 'Newest record', cell: ({ newestTimestamp }) => formatTime(newestTimestamp) },
        {
          title: 'State',
          kind: 'wide',
          cell: ({ state, count }) => (count > 1 ? plural(count, 'more segment') : STATES[state]),
        },
      ]}
    />
  )
}

function historyOf({ retention, startOffset }: NonNullable<Log['tier']>): string[] {
  const { ms = null, bytes = null } = retention ?? {}
  const limits = [
    ms !== null && `they are ${formatDuration(ms)} old (retention.ms)`,
    bytes !== null && `both tiers hold ${formatBytes(bytes)} without them (retention.bytes)`,
  ].filter(Boolean)
  const rule =
    limits.length > 0
      ? `The oldest records are deleted when ${limits.join(', or when ')}.`
      : 'There is no time or size limit.'
  return [`The partition starts at offset ${formatCount(startOffset)}.`, rule]
}

function retentionOf(
  { retention, sizeBytes, tier }: Log,
  expired: readonly Segment[],
  isLeader: boolean,
): string[] {
  if (!retention)
    return ['Retention does not apply to this log.', 'Its cleanup.policy does not include delete.']
  const { ms, bytes, expiresInMs, nextRoundInMs, nextStartOffset } = retention
  const local = tier ? 'local.' : ''
  const limits = [
    ms !== null && `its newest record is ${formatDuration(ms)} old (${local}retention.ms)`,
    bytes !== null && `the log holds ${formatBytes(bytes)} without it (${local}retention.bytes)`,
  ].filter(Boolean)
  if (limits.length === 0) return ['Records are kept indefinitely.', 'There is no time or size limit.']
  const rule =
    'The oldest segment is deleted when ' +
    `${limits.join(', or when ')}.${tier ? ' It is always kept until it has been uploaded.' : ''}`
  if (!isLeader) return ['This replica deletes segments after its leader does.', rule]
  const check = `in ${formatDuration(Math.max(1_000, nextRoundInMs))}`
  if (expired.length > 0) {
    const taken = `${plural(sumOf(expired, 'count'), 'segment')} (${formatBytes(sumOf(expired, 'bytes'))})`
    const start = `The ${tier ? 'local ' : ''}log will then start at offset ${formatCount(nextStartOffset)}.`
    return [`The next check, ${check}, will delete ${taken}.`, start, rule]
  }
  const next = `The next check is ${check}.`
  if (tier && expiresInMs !== null && expiresInMs <= 0)
    return ['The oldest segment is waiting to be uploaded.', rule, next]
  if (expiresInMs === null)
    return [`Nothing is due for deletion. The log holds ${formatBytes(sizeBytes)}.`, rule, next]
  return [`The oldest segment expires in ${formatDuration(Math.max(0, expiresInMs))}.`, rule, next]
}

function compactionOf({ compaction, startOffset, tier }: Log): string[] {
  if (!compaction)
    return ['This log is not compacted.', 'Every record of a key is kept until retention deletes it.']
  if (tier)
    return [
      'Only uploaded data is compacted.',
      'The leader compacts records in the bucket after their local copy is deleted.',
    ]
  const { isEnabled, cleanedTo, dirtyBytes, dirtyRatio, dirtyRatioMin, isDue } = compaction
  const percent = (ratio: number) => `${Math.round(100 * ratio)} %`
  const cleaned =
    cleanedTo > startOffset
      ? `Below offset ${formatCount(cleanedTo)}, each key has at most one record.`
      : 'Nothing has been compacted yet.'
  if (!isEnabled) return [cleaned, 'The log cleaner is disabled (log.cleaner.enable).']
  if (dirtyBytes === 0)
    return [cleaned, 'No segments are waiting for compaction. The active segment is never compacted.']
  const dirty = `${formatBytes(dirtyBytes)} awaiting compaction, which is ${percent(dirtyRatio)} of the cleanable log.`
  const next = isDue
    ? 'Compaction is due.'
    : `Compaction starts above ${percent(dirtyRatioMin)} (min.cleanable.dirty.ratio).`
  return [cleaned, dirty, next]
}

function sumOf(segments: readonly Segment[], field: 'count' | 'bytes'): number {
  return segments.reduce((sum, segment) => sum + segment[field], 0)
}
