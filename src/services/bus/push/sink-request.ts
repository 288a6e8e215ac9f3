/**
 * Builds the signed request that carries an event to a sink.
 *
 *     format       body                       attributes
 *     structured   the event as JSON          in the body, and so signed
 *     binary       the data of the event      in `ce-` headers, which the signature does not cover
 *     raw          the data of the event      left out
 */

import { isValidHeader } from '../../../base/http/http-client.ts'
import { bufferOf } from '../../../base/http/http-exchange.ts'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import {
  binaryHeadersOf,
  type CloudEvent,
  contentTypeOf,
  isLargeEvent,
  STRUCTURED_TYPE,
  slicesOf,
  structuredOf,
  structuredPiecesOf,
} from '../events/cloud-event.ts'
import { isJsonInSteps } from '../events/is-json.ts'
import { WebhookSigner } from './signature.ts'
import type { SinkRequest } from './webhook-sender.ts'

const HEADERS_MAX = 32
const HEADER_BYTES_MAX = 8 << 10
/**
 * With one of these, a subscription could choose another host at the sink's address, hide a second request in
 * the body, let a proxy drop the mark of a webhook, or contradict the event.
 */
const RESERVED_HEADER =
  /^(?:host|connection|keep-alive|upgrade|expect|te|trailer|transfer-encoding|(?:content|proxy|ce|webhook|loggerhead)-.*)$/i
const NO_BYTES = Buffer.alloc(0)

export interface SinkTarget {
  readonly sink: URL
  readonly format: 'structured' | 'binary' | 'raw'
  readonly headers: Readonly<Record<string, string>> | undefined
  /** There are two after a rotation. */
  readonly secrets: readonly string[]
}

/** Returns the request for one attempt. Each attempt needs its own, because the time is signed. */
export async function sinkRequestOf(
  target: SinkTarget,
  id: string,
  event: CloudEvent,
  nowMs: number,
  budget: Pick<SchedulingGroup, 'pause'>,
): Promise<SinkRequest> {
  const { sink, format, secrets } = target
  const seconds = Math.floor(nowMs / 1_000)
  const signer = new WebhookSigner(secrets, id, seconds)
  let body: SinkRequest['body']
  let hasJsonData: boolean | undefined
  if (isLargeEvent(event)) {
    if (format !== 'structured' && event.data && !event.attributes.has('datacontenttype'))
      hasJsonData = await isJsonInSteps(event.data, budget)
    // Its JSON can be six times as large. So it is made twice, and not kept for a slow sink.
    const pieces = () => bodyPiecesOf(event, format, budget)
    let length = 0
    for await (const piece of pieces()) {
      signer.update(piece)
      length += piece.length
    }
    body = { length, pieces }
  } else {
    body = format === 'structured' ? Buffer.from(structuredOf(event)) : (event.data ?? NO_BYTES)
    signer.update(body)
  }
  const headers = Object.entries(target.headers ?? {})
  if (!headers.some(([name]) => name.toLowerCase() === 'user-agent'))
    headers.push(['user-agent', 'Loggerhead'])
  headers.push(
    ...headersOf(event, format, hasJsonData),
    ['webhook-id', id],
    ['webhook-timestamp', String(seconds)],
    ['webhook-signature', signer.digest()],
  )
  return { url: sink, headers, body }
}

async function* bodyPiecesOf(
  event: CloudEvent,
  format: SinkTarget['format'],
  budget: Pick<SchedulingGroup, 'pause'>,
): AsyncGenerator<Buffer> {
  await budget.pause()
  for (const piece of format === 'structured'
    ? structuredPiecesOf(event)
    : slicesOf(event.data ?? NO_BYTES)) {
    if (piece.length > 0) yield bufferOf(piece)
    await budget.pause()
  }
}

function headersOf(
  event: CloudEvent,
  format: SinkTarget['format'],
  hasJsonData?: boolean,
): [string, string][] {
  const type =
    format === 'structured' ? `${STRUCTURED_TYPE}; charset=utf-8` : contentTypeOf(event, hasJsonData)
  if (format === 'binary') return Object.entries(binaryHeadersOf(event, type))
  return type === undefined ? [] : [['content-type', type]]
}

/** Returns why a subscription cannot have these headers, or undefined. The text shows no value. */
export function validateSinkHeaders(headers: Readonly<Record<string, string>>): string | undefined {
  const all = Object.entries(headers)
  if (all.length > HEADERS_MAX || all.flat().join('').length > HEADER_BYTES_MAX)
    return `at most ${HEADERS_MAX} headers are allowed, with ${HEADER_BYTES_MAX} characters in total`
  for (const [name, value] of all) {
    const shown = JSON.stringify(name.slice(0, 40))
    if (!isValidHeader(name, '')) return `${shown} is not a valid header name`
    if (!isValidHeader(name, value))
      return `the header ${shown} may contain only printable Latin-1 characters`
    if (RESERVED_HEADER.test(name)) return `only the broker may set the header ${shown}`
  }
  return undefined
}
