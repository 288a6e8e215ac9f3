/** The routes that read records: search, live tail, export, and one record. */
import * as v from 'valibot'
import type { ShownRecord } from '../../../client/records/shown-record.ts'
import { copyTask, exportTask, findTask, showTask } from '../../../client/records/tasks.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiError } from '../../api/failure.ts'
import { nonNegativeInteger, partitionNumber } from '../../api/input.ts'
import { onTopic } from '../../api/rights.ts'
import { sleep } from '../live.ts'
import { type ConsoleCall, Download, route } from '../route.ts'
import { RECORD_ADDRESS, requireRecord, topicInput } from './record-address.ts'
import {
  findBounds,
  RecordSearch,
  type SearchBounds,
  type SearchCursor,
  type SearchHit,
  type SearchQuery,
} from './record-search.ts'
import { TopicScanner } from './topic-scanner.ts'

const PROGRESS_MS = 100
const TAIL_MS = 500
/** A tail shows at most this many records of each interval, and scans at most this much for them. */
const TAIL_RECORDS = 100
const TAIL_BYTES = 8 << 20
/** Each tail holds records for its reader, and one stream of a tab could have 16 of them. */
const TAILS_MAX = 32

const phrase = v.optional(v.pipe(v.string(), v.maxLength(1_000)))
const format = v.optional(v.picklist(['auto', 'text', 'json', 'hex', 'schema']), 'auto')
const SELECTION = { topic: topicInput, partition: v.optional(partitionNumber), text: phrase, filter: phrase }
const ORIGIN = {
  from: v.optional(v.picklist(['newest', 'oldest', 'offset', 'time']), 'newest'),
  at: v.optional(nonNegativeInteger),
}
const FORMATS = { keyFormat: format, valueFormat: format }
const VIEW = {
  ...FORMATS,
  showsAborted: v.optional(v.boolean()),
  cursor: v.optional(v.array(v.pipe(v.number(), v.safeInteger(), v.minValue(-1))), []),
}

const mayRead = ({ topic }: { topic: string }) => [onTopic(topic, AclOperation.READ)]

/** The numbers of records count offsets, so they include markers and the gaps of compaction. */
export interface SearchProgress {
  readonly scanned: number
  /** The records after the cursor. A tail has skipped them. */
  readonly remaining: number
  readonly bytes: number
  readonly cursor: SearchCursor
  /** The records that wait for the end of a transaction. */
  readonly heldBack: number
  readonly failures: RecordSearch['failures']
  readonly unavailable: readonly { partitions: number[]; message: string }[]
}

type Event = { record: ShownRecord; progress?: never } | { progress: SearchProgress; record?: never }

type Tailed = Omit<SearchQuery, 'limit'> & { topic: string; partition?: number | undefined }

class OpenTails {
  count = 0
}

export const readingRoutes = {
  'POST /records/search': route({
    summary:
      'Streams the records of a topic that contain a text or match a CEL filter, with progress updates.',
    input: v.strictObject({
      ...SELECTION,
      ...ORIGIN,
      ...VIEW,
      limit: v.optional(v.pipe(nonNegativeInteger, v.minValue(1), v.maxValue(200)), 50),
    }),
    right: mayRead,
    isSafe: true,
    async *serve(input, call): AsyncGenerator<Event> {
      const reader = await openReader(call, input)
      const bounds = await findBounds(reader, input)
      const isBackwards = input.from === 'newest'
      for (const range of bounds.ranges) {
        const place = input.cursor[range.partition] ?? -1
        if (place >= 0)
          range[isBackwards ? 'end' : 'start'] = Math.max(range.start, Math.min(range.end, place))
      }
      const search = new RecordSearch(reader, bounds, input, isBackwards ? 'backwards' : 'forwards')
      const progress = () => progressOf(search, bounds, search.advance(input.cursor))
      let { isDone } = search
      yield progress()
      const { clock } = call.host
      for (let toldMs = clock.mono(); !isDone;) {
        await search.scan()
        const hits = search.take()
        for await (const record of search.show(hits)) yield { record }
        // A round may end while a line is sent, and the last line must still have its progress.
        isDone = search.isDone
        if (hits.length === 0 && clock.mono() - toldMs < PROGRESS_MS && !isDone) continue
        yield progress()
        toldMs = clock.mono()
      }
    },
  }),

  'GET /records/tail': route({
    summary: 'Streams new records, from a cursor or from now on. Skips records if it cannot keep up.',
    input: v.strictObject({ ...SELECTION, ...VIEW }),
    right: mayRead,
    async *serve(input, call): AsyncGenerator<Event> {
      const tails = call.singleton(OpenTails)
      if (tails.count >= TAILS_MAX)
        throw apiError(
          429,
          'TOO_MANY_REQUESTS',
          `${TAILS_MAX} live tails are already open on this broker: close one`,
        )
      tails.count++
      try {
        yield* tail(input, call)
      } finally {
        tails.count--
      }
    },
  }),

  'POST /records/export': route({
    summary: 'Downloads the committed records that match a search, partition by partition.',
    input: v.strictObject({
      ...SELECTION,
      ...ORIGIN,
      form: v.optional(v.picklist(['jsonl', 'csv']), 'jsonl'),
    }),
    right: mayRead,
    isSafe: true,
    async serve(input, call) {
      const { topic, text, filter, form } = input
      const reader = await openReader(call, input)
      const { ranges, failed } = await findBounds(reader, input)
      for (const error of failed.values()) throw error
      async function* parts() {
        if (form === 'csv') yield 'partition,offset,timestamp,key,value,headers\r\n'
        for (const { partition, start, end } of ranges)
          for await (const { lines } of reader.read(exportTask, {
            partition,
            from: start,
            to: end,
            text,
            filter,
            form,
          }))
            if (lines.length > 0) yield lines
      }
      return new Download(`${topic}.${form}`, parts())
    },
  }),

  'GET /record': route({
    summary: 'Returns one record, even if its transaction is open or aborted.',
    input: v.strictObject({ ...RECORD_ADDRESS, ...FORMATS }),
    right: mayRead,
    async serve({ keyFormat, valueFormat, ...place }, call) {
      const reader = await TopicScanner.open(call, place.topic)
      const job = {
        partition: place.partition,
        offsets: [place.offset],
        formats: { key: keyFormat, value: valueFormat },
      }
      return { record: await requireRecord(place, reader.records(showTask, job)) }
    },
  }),

  'GET /record/bytes': route({
    summary: 'Downloads the whole key or value of a record.',
    input: v.strictObject({ ...RECORD_ADDRESS, part: v.picklist(['key', 'value']) }),
    right: mayRead,
    async serve({ part, ...place }, call) {
      const { topic, partition, offset } = place
      const reader = await TopicScanner.open(call, topic)
      const record = await requireRecord(place, reader.records(copyTask, { partition, offsets: [offset] }))
      return new Download(
        `${topic}-${partition}-${offset}.${part}`,
        record[part]?.length ? [record[part]] : [],
      )
    },
  }),
}

/** Opens a topic, and refuses an invalid filter even if there is no record for it. */
async function openReader(
  call: ConsoleCall,
  { topic, filter }: { topic: string; filter?: string | undefined },
) {
  const reader = await TopicScanner.open(call, topic)
  const nothing = { partition: 0, bytes: Buffer.alloc(0), aborted: [], from: 0, to: 0 }
  if (filter)
    await reader.inTurn(() => reader.run(findTask, { ...nothing, filter, limit: 1, keeps: 'first' }))
  return reader
}

async function* tail(input: Tailed & { cursor: SearchCursor }, call: ConsoleCall): AsyncGenerator<Event> {
  const { topic } = input
  const { topicId } = await openReader(call, input)
  for (let { cursor } = input; !call.signal.aborted; await sleep(call.host.clock, TAIL_MS, call.signal)) {
    // A new reader knows new partitions, schemas and rights.
    const reader = await TopicScanner.open(call, topic)
    if (reader.topicId !== topicId)
      throw apiError(404, 'UNKNOWN_TOPIC_ID', `topic ${topic} was deleted and recreated`)
    const { records, progress } = await newestAfter(cursor, { ...input, limit: TAIL_RECORDS }, reader, call)
    for await (const record of records) yield { record }
    yield { progress }
    cursor = progress.cursor
  }
}

/** Returns the newest records after a cursor, oldest first, and a cursor at the end of the topic. */
async function newestAfter(
  cursor: SearchCursor,
  input: Tailed & SearchQuery,
  reader: TopicScanner,
  call: ConsoleCall,
) {
  const bounds = await findBounds(reader, { ...input, from: 'newest' })
  for (const range of bounds.ranges) {
    // A partition that is new since the tail began is read from its start.
    const place = cursor.length === 0 ? -1 : (cursor[range.partition] ?? 0)
    range.start = place < 0 ? range.end : Math.max(range.start, Math.min(range.end, place))
  }
  const search = new RecordSearch(reader, bounds, input, 'backwards')
  const next = search.advance(cursor)
  const hits: SearchHit[] = []
  const { clock } = call.host
  for (
    const endMs = clock.mono() + TAIL_MS;
    !search.isDone && search.bytes < TAIL_BYTES && clock.mono() < endMs;
  ) {
    await search.scan()
    hits.push(...search.take())
  }
  hits.push(...search.take({ isLast: true }))
  return { records: search.show(hits.reverse()), ...progressOf(search, bounds, next) }
}

function progressOf(
  search: RecordSearch,
  { ranges, heldBack, failed }: SearchBounds,
  cursor: SearchCursor,
): { progress: SearchProgress } {
  const { remaining, bytes, failures } = search
  const total = ranges.reduce(
    (sum, { partition, start, end }) => sum + (failed.has(partition) ? 0 : end - start),
    0,
  )
  const byMessage = Map.groupBy(failed.keys(), partition => failed.get(partition)!.message)
  const unavailable = [...byMessage].map(([message, partitions]) => ({ partitions, message }))
  return {
    progress: { scanned: total - remaining, remaining, bytes, cursor, heldBack, failures, unavailable },
  }
}
