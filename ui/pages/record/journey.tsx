/** Draws a record's trace in four stages: sent, stored, committed and read. */
import type { ComponentChildren } from 'preact'
import type { Output } from '../../data/api.ts'
import { useLive, useQuery } from '../../data/hooks.ts'
import { href } from '../../data/view.ts'
import { formatCount, plural } from '../../parts/format.ts'
import { Icon } from '../../parts/icon.tsx'
import { Loaded, type Tone } from '../../parts/layout.tsx'

export type Way = Extract<Output<'GET /record/way'>, { batch: object }>
export type Address = { topic: string; partition: number; offset: number }
type Props = { way: Way; address: Address }

export function Journey({ way, address }: Props) {
  const { replicas, isCommitted, transaction, batch } = way
  const { topic, partition, offset } = address
  const readers = useLive('GET /record/readers', { topic, partition }, 3_000)
  return (
    <ol class="way-journey">
      <Stage title="Sent" isReached>
        {batch.isControl ? (
          <Stop title="Coordinator">Wrote this marker to end a transaction.</Stop>
        ) : (
          <Sender way={way} />
        )}
      </Stage>
      <Stage title="Stored" isReached>
        {replicas
          .toSorted((a, b) => +b.isLeader - +a.isLeader)
          .map(({ nodeId, isLeader, silence, file }) => (
            <Stop key={nodeId} title={`Broker ${nodeId}`} tone={file ? 'good' : 'warn'}>
              {silence ??
                `${isLeader ? 'The leader' : 'This follower'} ${file ? 'has' : 'does not have'} the record.`}
            </Stop>
          ))}
      </Stage>
      <Stage title="Committed" isReached={isCommitted}>
        <Stop
          title={isCommitted ? 'Below high watermark' : 'Above high watermark'}
          tone={isCommitted ? 'good' : 'warn'}
        >
          {isCommitted
            ? replicas.length > 1
              ? 'A majority of the replicas has stored it.'
              : 'Its only replica has stored it.'
            : 'Consumers can read it once the leader confirms that a majority has stored it.'}
        </Stop>
        {transaction && <Outcome {...{ way, address }} />}
        {way.heldBackAt !== undefined && transaction?.outcome !== 'open' && (
          <Stop title="Behind an open transaction" tone="warn">
            With read_committed, consumers wait at <OffsetLink {...address} offset={way.heldBackAt} />.
          </Stop>
        )}
      </Stage>
      <Stage title="Read" isReached={readers.data?.readers.some(one => (one.offset ?? 0) > offset) === true}>
        <Loaded query={readers}>{data => <Readers {...data} offset={offset} />}</Loaded>
      </Stage>
    </ol>
  )
}

function Sender({ way: { batch, transaction } }: { way: Way }) {
  const { producer } = batch
  const named = useQuery(
    'GET /record/producer',
    transaction && producer && { producerId: producer.producerId },
  )
  return (
    <Stop
      title={
        named.data?.transactionalId ??
        (producer ? `Producer ${producer.producerId}` : 'Producer without an ID')
      }
    >
      {producer
        ? `Sent with sequence number ${formatCount(producer.sequence)}, so retries cannot create duplicates.`
        : 'The producer is not idempotent, so retries can create duplicates.'}
    </Stop>
  )
}

const OUTCOMES = {
  open: ['Transaction open', 'warn', 'With read_committed, consumers wait here until it completes.'],
  committed: ['Transaction committed', 'good', 'Its records are visible to all consumers.'],
  aborted: ['Transaction aborted', 'bad', 'With read_committed, consumers skip its records.'],
} as const

function Outcome({ way: { transaction }, address }: Props) {
  const { outcome, markerOffset } = transaction!
  const [title, tone, text] = OUTCOMES[outcome]
  return (
    <Stop title={title} tone={tone}>
      {text}
      {markerOffset !== undefined && (
        <>
          {' '}
          Its marker is at <OffsetLink {...address} offset={markerOffset} />.
        </>
      )}
    </Stop>
  )
}

function Readers({ readers, hasMore, silent, offset }: Output<'GET /record/readers'> & { offset: number }) {
  const progressOf = (next: number | null) => {
    if (next === null) return 'No committed offset for this partition.'
    if (next > offset) return `Past this record, at offset ${formatCount(next)}.`
    return next === offset
      ? 'Will read this record next.'
      : `${plural(offset - next, 'offset')} behind this record.`
  }
  return (
    <>
      {readers.map(({ group, offset: next, members }) => {
        const hasPassed = (next ?? 0) > offset
        return (
          <Stop
            key={group}
            title={<a href={href('group', { name: group })}>{group}</a>}
            tone={hasPassed ? 'good' : 'plain'}
          >
            {progressOf(next)}
            {!hasPassed && members === 0 && ' The group has no members.'}
          </Stop>
        )
      })}
      {readers.length === 0 && (
        <Stop title="No groups">No group that you are authorized to see reads this partition.</Stop>
      )}
      {hasMore && <p class="muted">More groups may read this partition.</p>}
      {silent.map(({ nodeId, message }) => (
        <p key={nodeId} class="muted">
          {message} Its groups may be missing.
        </p>
      ))}
    </>
  )
}

function OffsetLink(address: Address) {
  return <a href={href('record', address)}>offset {formatCount(address.offset)}</a>
}

function Stage({
  title,
  isReached,
  children,
}: {
  title: string
  isReached: boolean
  children: ComponentChildren
}) {
  return (
    <li class={isReached ? 'way-reached' : undefined} aria-label={title}>
      <h2>{title}</h2>
      {children}
    </li>
  )
}

function Stop({
  title,
  tone = 'plain',
  children,
}: {
  title: ComponentChildren
  tone?: Tone
  children: ComponentChildren
}) {
  return (
    <div class={`way-stop ${tone}`}>
      <h3>{title}</h3>
      {tone !== 'plain' && <Icon name={tone === 'good' ? 'check' : tone === 'bad' ? 'close' : 'warning'} />}
      <p class="muted">{children}</p>
    </div>
  )
}
