/**
 * Lists the responses that differ from Confluent REST Proxy on purpose. Confluent's own are in the recording.
 */
import type { Exchange } from './session.ts'

type Response = [status: number, body: unknown, mediaType?: string]

interface Difference {
  /** A pattern for the requests, and the status with which Confluent responds. A topic's records have 0. */
  readonly request: RegExp
  readonly confluent: number
  /** Returns Loggerhead's response, from the body of Confluent's. */
  readonly loggerhead: (theirs: unknown) => Response
  readonly reason: string
}

const error = (code: number) => (): Response => [
  Number(String(code).slice(0, 3)),
  { error_code: code, message: 'string' },
]

/** An error of v3 is a line in a response with the status 200. */
const line = (code: number) => (): Response => [200, error(code)()[1], 'application/json']

const stored = (offset: number, schemaId: number | null) => (): Response => [
  200,
  {
    offsets: [{ partition: 0, offset, error_code: null, error: null }],
    key_schema_id: null,
    value_schema_id: schemaId,
  },
]

const replacing = (theirs: unknown, from: string, to: string) =>
  JSON.parse(JSON.stringify(theirs).replace(from, to))

const INTERNAL_ERROR = 'the client has made a mistake; Confluent fails with an internal error'

export const differences: readonly Difference[] = [
  {
    request: /^the records of numbers$/,
    confluent: 0,
    loggerhead: theirs => [0, replacing(replacing(theirs, '"0.1"', '"0.10"'), '"1000.0"', '"1e3"')],
    reason: 'numbers keep their digits; Confluent converts them to doubles',
  },
  {
    request: /^POST \/topics\/(?:refused .*"partition":-1|avro .*"value_schema_id":1,"value_schema")/,
    confluent: 500,
    loggerhead: error(400),
    reason: INTERNAL_ERROR,
  },
  {
    request: /^the records of refused$/,
    confluent: 0,
    loggerhead: () => [0, []],
    reason: 'a bad body writes nothing; Confluent writes the records before a negative partition',
  },
  {
    request: /^POST \/topics\/typed .*\.v1\+json/,
    confluent: 415,
    loggerhead: stored(4, null),
    reason: "Confluent's client for Node knows only the media types of v1",
  },
  {
    request: /^POST \/consumers\/named \{"name":"a b"\}$/,
    confluent: 200,
    loggerhead: theirs => [200, replacing(theirs, '/a b', '/a%20b')],
    reason: 'a URL cannot contain a space',
  },
  {
    request: /^GET \/consumers\/polled\/.*\/records/,
    confluent: 500,
    loggerhead: error(40903),
    reason: INTERNAL_ERROR,
  },
  { request: /"topic_pattern":"\("/, confluent: 500, loggerhead: error(422), reason: INTERNAL_ERROR },
  {
    request: /^GET \/brokers accept:/,
    confluent: 406,
    loggerhead: () => [200, { brokers: [1] }],
    reason: 'a route has only one media type, which many clients do not name',
  },
  {
    request: /\/one\/records\S* accept:application\/json$/,
    confluent: 406,
    loggerhead: () => [200, [], 'application/vnd.kafka.binary.v2+json'],
    reason: 'an Accept that names no format means binary',
  },
  {
    request: /\/two\/records\S* accept:application\/json$/,
    confluent: 406,
    loggerhead: error(40601),
    reason: 'an Accept that names no format means binary, and the instance has another format',
  },
  {
    request: /\?timeout=word /,
    confluent: 404,
    loggerhead: error(400),
    reason: 'the instance exists; after a 404, a client would create it again',
  },
  {
    request: /^GET \/topics\/listed-b\/partitions\/word$/,
    confluent: 404,
    loggerhead: error(40402),
    reason: 'the error says which partitions there are',
  },
  {
    request: /^POST \/topics\/avro-null /,
    confluent: 500,
    loggerhead: stored(0, 7),
    reason: 'the value fits the schema; Confluent fails with an internal error',
  },
  {
    request: /^POST \/topics\/avro-bare /,
    confluent: 400,
    loggerhead: stored(0, 7),
    reason: 'the JSON that the console and the command line print can be produced again',
  },
  {
    request: /^POST \/v3\/.*(?: \{|\{"value":)$/,
    confluent: 200,
    loggerhead: theirs => {
      const lines = (theirs as unknown[]).slice(0, -1)
      return [200, lines.length > 1 ? lines : lines[0], 'application/json']
    },
    reason: 'a record has one line; Confluent reports an unfinished one twice',
  },
  {
    request: /"schema_version":9/,
    confluent: 200,
    loggerhead: line(422),
    reason:
      'an unknown version has the code of an unknown id or subject; Confluent has 400 only for this one',
  },
  {
    request: /^POST \/v3\/.*\{"x":1\},"schema":/,
    confluent: 200,
    loggerhead: line(400),
    reason: INTERNAL_ERROR,
  },
]

export const differenceOf = ([request, status]: Exchange): Difference | undefined =>
  differences.find(difference => difference.request.test(request) && difference.confluent === status)

/** Returns the exchange that Loggerhead must have where Confluent had this one. */
export function expected(theirs: Exchange): Exchange {
  const difference = differenceOf(theirs)
  return difference ? [theirs[0], ...difference.loggerhead(theirs[2])] : theirs
}
