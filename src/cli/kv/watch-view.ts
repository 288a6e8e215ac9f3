/** The output of `watch`. */
import { Event, EventType } from '../../kv/messages.ts'
import { headerFields, headerJson } from './header-view.ts'
import { type KeyValueStyle, keyValueFields, keyValueLines } from './key-value-views.ts'
import { messageJson } from './message-json.ts'
import type { EtcdctlView } from './output.ts'
import type { DecodedWatchResponse } from './resuming-watch.ts'

export function eventName(type: number): string {
  return type === EventType.PUT ? 'PUT' : 'DELETE'
}

export function watchView(answer: DecodedWatchResponse, style: KeyValueStyle): EtcdctlView {
  const { header, events } = answer
  return {
    *simple() {
      for (const { type, kv, prevKv } of events) {
        yield eventName(type)
        if (prevKv) yield* keyValueLines(prevKv, style)
        if (kv) yield* keyValueLines(kv, style)
      }
    },
    *fields() {
      yield* headerFields(header, style.isHex)
      for (const { type, kv, prevKv } of events) {
        yield `"Type" : ${eventName(type)}`
        if (prevKv) yield* keyValueFields('Prev', prevKv, style.isHex)
        if (kv) yield* keyValueFields('', kv, style.isHex)
      }
    },
    json: () => ({
      Header: headerJson(header),
      Events: events.length > 0 ? events.map(event => messageJson(Event, event)) : null,
      CompactRevision: answer.compactRevision,
      Canceled: answer.canceled,
      Created: answer.created,
      CancelReason: answer.cancelReason,
    }),
  }
}
