/** Follows one record from its producer to its consumers, and shows its batch and its place on each disk. */
import { useLive, useQuery } from '../../data/hooks.ts'
import { href, useView } from '../../data/view.ts'
import { formatBytes, formatCount, formatTime, plural } from '../../parts/format.ts'
import { Card, Empty, Facts, Loaded, Page } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { RecordContents } from '../records/contents.tsx'
import { type Address, Journey, type Way } from './journey.tsx'

const ABSENCES = {
  deleted: [
    'This record has been deleted',
    'Retention or an operator has moved the log start offset past it.',
  ],
  recreated: [
    'This record has been deleted',
    'Its topic was deleted. The present topic with this name has other records.',
  ],
  remote: [
    'This offset is in tiered storage',
    'It is no longer on the brokers’ disks, but consumers can still read it.',
  ],
  compacted: [
    'No record at this offset',
    'The record was removed by compaction, or the log skipped this offset.',
  ],
  unwritten: [
    'No record at this offset yet',
    'The trace appears here when a record is written at this offset.',
  ],
} as const

/** A larger batch is drawn with several offsets in a cell. */
const CELLS_MAX = 40

export default function Record() {
  const { topic, topicId, partition = '0', offset } = useView().parameters
  if (topic !== undefined && offset !== undefined)
    return <OneRecord topic={topic} topicId={topicId} partition={Number(partition)} offset={Number(offset)} />
  return (
    <Page title="Record trace">
      <Empty icon="records" title="Choose a record">
        Open or send a record on the <a href={href('records')}>Records page</a>.
      </Empty>
    </Page>
  )
}

function OneRecord({ topicId, ...address }: Address & { topicId: string | undefined }) {
  const { topic, partition, offset } = address
  const query = useLive('GET /record/way', { topic, topicId, partition, offset }, 1_000)
  return (
    <Page
      title="Record trace"
      about={`${topic}, partition ${partition}, offset ${formatCount(offset)}`}
      parent={{ title: 'Records', href: href('records', { topic, partition, from: offset }) }}
    >
      <Loaded query={query}>
        {way =>
          way.batch ? (
            <>
              <Card>
                <Journey way={way} address={{ topic, partition, offset }} />
              </Card>
              <div class="columns">
                <Times way={way} />
                <Batch batch={way.batch} offset={offset} />
              </div>
              {way.isCommitted && !way.batch.isControl && <Contents {...address} />}
              <Card
                title="Location on disk"
                about="The position is the byte at which the batch starts in the file."
              >
                <Table
                  label="Files"
                  rows={way.replicas}
                  columns={FILE_COLUMNS}
                  keyOf={({ nodeId }) => nodeId}
                />
              </Card>
            </>
          ) : (
            <Card>
              <Empty icon="records" title={ABSENCES[way.absence][0]}>
                {ABSENCES[way.absence][1]}
              </Empty>
            </Card>
          )
        }
      </Loaded>
    </Page>
  )
}

function Contents({ topic, partition, offset }: Address) {
  const query = useQuery('GET /record', { topic, partition, offset })
  return (
    <Card title="Contents">
      <Loaded query={query}>{({ record }) => <RecordContents topic={topic} record={record} />}</Loaded>
    </Card>
  )
}

const FILE_COLUMNS: Column<Way['replicas'][number]>[] = [
  { title: 'Broker', cell: ({ nodeId }) => nodeId },
  {
    title: 'File',
    kind: 'wide',
    cell: ({ file, silence }) =>
      file ? (
        <code>
          {file.directory && <span class="muted">{file.directory}/</span>}
          {file.name}
        </code>
      ) : (
        <span class="muted">{silence ?? 'This replica does not have the record.'}</span>
      ),
  },
  { title: 'Position', kind: 'number', cell: ({ file }) => formatCount(file?.position) },
]

function Times({ way: { trace } }: { way: Way }) {
  if (!trace)
    return (
      <Card title="Latency">
        <Empty icon="overview" title="No timings for this record">
          Only records sent from the console are timed. Send one to see when each replica stores it and when
          it is committed.
        </Empty>
      </Card>
    )
  const { leader, appendedAt, durableMs, committedMs, isSynced } = trace
  const verb = isSynced ? 'Synced' : 'Written'
  const rows = Object.entries(durableMs).map(([id, ms]) => ({
    label: `${verb} on broker ${id}`,
    ms,
    kind: +id === leader ? 'leader' : 'follower',
  }))
  if (committedMs !== undefined) rows.push({ label: 'Committed', ms: committedMs, kind: 'commit' })
  const longest = Math.max(0.001, ...rows.map(({ ms }) => ms))
  return (
    <Card
      title="Latency"
      about={
        `Measured from ${formatTime(appendedAt, { withMs: true })}, when broker ${leader} appended the ` +
        'record.'
      }
    >
      <ol class="way-times" aria-label="Latency">
        {rows
          .sort((a, b) => a.ms - b.ms)
          .map(({ label, ms, kind }) => (
            <li key={label}>
              <span>{label}</span>
              <span class={`way-bar way-${kind}`} style={{ width: `${(100 * ms) / longest}%` }} />
              <span>{ms.toFixed(2)} ms</span>
            </li>
          ))}
      </ol>
      {rows.some(({ kind }) => kind === 'follower') && (
        <small class="muted">Follower times include the network round trip.</small>
      )}
    </Card>
  )
}

function Batch({ batch, offset }: { batch: Way['batch']; offset: number }) {
  const { baseOffset, lastOffset, recordCount, bytes, compression, producer } = batch
  const span = lastOffset - baseOffset + 1
  const cells = Math.min(span, CELLS_MAX)
  const own = Math.floor(((offset - baseOffset) * cells) / span)
  const place =
    span === 1
      ? 'This is the only record in its batch.'
      : `This is record ${formatCount(offset - baseOffset + 1)} of ${formatCount(span)}.`
  const removed =
    span > recordCount
      ? ` Compaction has removed ${formatCount(span - recordCount)}, possibly including this one.`
      : ''
  return (
    <Card title="Batch" about={place + removed}>
      {span > 1 && (
        <div class="way-batch" aria-hidden="true">
          {Array.from({ length: cells }, (_, index) => (
            <span key={index} class={index === own ? 'way-own' : undefined} />
          ))}
        </div>
      )}
      <Facts
        items={{
          Offsets:
            span === 1 ? formatCount(baseOffset) : `${formatCount(baseOffset)} to ${formatCount(lastOffset)}`,
          Size: `${formatBytes(bytes)} for ${plural(recordCount, 'record')}, ${compression === 'none' ? 'not compressed' : `compressed with ${compression}`}`,
          'Largest timestamp': `${formatTime(batch.timestamp, { withMs: true })} (${batch.timestampType})`,
          'Leader epoch': batch.leaderEpoch,
          'Producer ID': producer && `${producer.producerId}, epoch ${producer.producerEpoch}`,
          Sequence: producer?.sequence,
        }}
      />
    </Card>
  )
}
