/** Follows one record from its producer to its consumers, and shows its batch and its place on each disk. */
import { useLive, useQuery } from '../../data/hooks.ts'
import { href, useView } from '../../data/view.ts'
import { formatBytes, formatCount, formatTime, plural } from '../../parts/format.ts'
import { Card, Empty, Facts, Loaded, Page } from '../../parts/layout.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { RecordContents } from '../records/contents.tsx'
import { type Address, Journey, type Way } from './journey.tsx'

const ABSENCES = {
  deleted: ['This record is deleted', 'Retention or an operator has moved the start of the log past it.'],
  remote: [
    'This offset is in the bucket',
    'It has left the disks of the brokers. Consumers can still read it.',
  ],
  compacted: ['This offset has no record', 'Compaction has removed it, or the log has skipped the offset.'],
  unwritten: ['This offset has no record yet', 'When a producer reaches it, its way appears here.'],
} as const

/** A larger batch is drawn with several offsets in a cell. */
const CELLS_MAX = 40

export default function Record() {
  const { topic, partition = '0', offset } = useView().parameters
  if (topic !== undefined && offset !== undefined)
    return <OneRecord topic={topic} partition={Number(partition)} offset={Number(offset)} />
  return (
    <Page title="A record’s way">
      <Empty icon="records" title="Choose a record">
        Open one on the page <a href={href('records')}>Records</a>, or send one from there.
      </Empty>
    </Page>
  )
}

function OneRecord(address: Address) {
  const { topic, partition, offset } = address
  const query = useLive('GET /record/way', { topic, partition, offset }, 1_000)
  return (
    <Page
      title="A record’s way"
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
              <Card title="On the disks" about="The position is that of the first byte of the batch.">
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
        <span class="muted">{silence ?? 'It lacks the record.'}</span>
      ),
  },
  { title: 'Position', kind: 'number', cell: ({ file }) => formatCount(file?.position) },
]

function Times({ way: { trace } }: { way: Way }) {
  if (!trace)
    return (
      <Card title="Times">
        <Empty icon="overview" title="This record was not timed">
          Send a record from the console. The leader then measures when each replica has it, and when it is
          committed.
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
      title="Times"
      about={`Broker ${leader} appended it at ${formatTime(appendedAt, { withMs: true })}, and measured from then on.`}
    >
      <ol class="way-times" aria-label="Times">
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
        <small class="muted">The time of a follower includes the way there, and the way of its answer.</small>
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
      ? 'The record is alone in its batch.'
      : `The record is number ${formatCount(offset - baseOffset + 1)} of ${formatCount(span)}.`
  const removed =
    span > recordCount ? ` Compaction has removed ${formatCount(span - recordCount)}, perhaps this one.` : ''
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
          'Producer id': producer && `${producer.producerId}, epoch ${producer.producerEpoch}`,
          Sequence: producer?.sequence,
        }}
      />
    </Card>
  )
}
