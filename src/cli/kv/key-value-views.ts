/** The output of `get`, `put`, `del` and `txn`. */
import {
  DeleteRangeResponse,
  type KeyValue,
  PutResponse,
  RangeResponse,
  type TxnResponse,
} from '../../kv/messages.ts'
import type { DecodedMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { goQuote } from './go-text.ts'
import { headerFields, headerJson, leaseText } from './header-view.ts'
import { messageJson } from './message-json.ts'
import type { EtcdctlLine, EtcdctlView } from './output.ts'

export interface KeyValueStyle {
  readonly isHex: boolean
  readonly isValueOnly?: boolean
}

export function* keyValueLines(
  { key, value }: KeyValue,
  { isHex, isValueOnly }: KeyValueStyle,
): Generator<EtcdctlLine> {
  if (!isValueOnly) yield isHex ? hexText(key) : key
  yield isHex ? hexText(value) : value
}

function hexText(bytes: Buffer): string {
  return bytes.toString('hex').replaceAll(/../g, byte => `\\x${byte}`)
}

export function* keyValueFields(prefix: string, pair: KeyValue, isHex: boolean): Generator<string> {
  yield `"${prefix}Key" : ${goQuote(pair.key)}`
  yield `"${prefix}CreateRevision" : ${pair.createRevision}`
  yield `"${prefix}ModRevision" : ${pair.modRevision}`
  yield `"${prefix}Version" : ${pair.version}`
  yield `"${prefix}Value" : ${goQuote(pair.value)}`
  yield `"${prefix}Lease" : ${leaseText(pair.lease, isHex)}`
}

export function rangeView(response: DecodedMessage<typeof RangeResponse>, style: KeyValueStyle): EtcdctlView {
  return {
    *simple() {
      for (const pair of response.kvs) yield* keyValueLines(pair, style)
    },
    *fields() {
      yield* headerFields(response.header, style.isHex)
      for (const pair of response.kvs) yield* keyValueFields('', pair, style.isHex)
      yield `"More" : ${response.more}`
      yield `"Count" : ${response.count}`
    },
    json: () => messageJson(RangeResponse, response),
  }
}

export function putView(response: DecodedMessage<typeof PutResponse>, style: KeyValueStyle): EtcdctlView {
  const { header, prevKv } = response
  return {
    *simple() {
      yield 'OK'
      if (prevKv) yield* keyValueLines(prevKv, style)
    },
    *fields() {
      yield* headerFields(header, style.isHex)
      if (prevKv) yield* keyValueFields('Prev', prevKv, style.isHex)
    },
    json: () => messageJson(PutResponse, response),
  }
}

export function deleteView(
  response: DecodedMessage<typeof DeleteRangeResponse>,
  style: KeyValueStyle,
): EtcdctlView {
  const { header, deleted, prevKvs } = response
  return {
    *simple() {
      yield String(deleted)
      for (const pair of prevKvs) yield* keyValueLines(pair, style)
    },
    *fields() {
      yield* headerFields(header, style.isHex)
      yield `"Deleted" : ${deleted}`
      for (const pair of prevKvs) yield* keyValueFields('Prev', pair, style.isHex)
    },
    json: () => messageJson(DeleteRangeResponse, response),
  }
}

export function transactionView(
  { header, succeeded, responses }: DecodedMessage<typeof TxnResponse>,
  style: KeyValueStyle,
): EtcdctlView {
  const views = responses.map(({ range, put, deleteRange }) => {
    if (range) return { name: 'response_range', view: rangeView(range, style) }
    if (put) return { name: 'response_put', view: putView(put, style) }
    return { name: 'response_delete_range', view: deleteView(deleteRange!, style) }
  })
  return {
    *simple() {
      yield succeeded ? 'SUCCESS' : 'FAILURE'
      for (const { view } of views) {
        yield ''
        yield* view.simple()
      }
    },
    *fields() {
      yield* headerFields(header, style.isHex)
      yield `"Succeeded" : ${succeeded}`
      for (const { view } of views) yield* view.fields!()
    },
    json: () => ({
      header: headerJson(header),
      succeeded: succeeded || undefined,
      responses:
        views.length > 0
          ? views.map(({ name, view }) => ({ Response: { [name]: view.json!() } }))
          : undefined,
    }),
  }
}
