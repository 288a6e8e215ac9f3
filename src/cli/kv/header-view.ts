/** The header that all answers have. */
import { ResponseHeader } from '../../kv/messages.ts'
import type { DecodedMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { messageJson } from './message-json.ts'
import type { EtcdctlView } from './output.ts'

export type EtcdctlHeader = DecodedMessage<typeof ResponseHeader> | undefined

export function* headerFields(header: EtcdctlHeader, isHex: boolean): Generator<string> {
  const { clusterId, memberId, revision, raftTerm } = header ?? completeMessage(ResponseHeader, {})
  yield `"ClusterID" : ${idText(clusterId, isHex)}`
  yield `"MemberID" : ${idText(memberId, isHex)}`
  if (revision > 0) yield `"Revision" : ${revision}`
  yield `"RaftTerm" : ${raftTerm}`
}

/** Returns the id of a member or a cluster. */
export function idText(id: bigint, isHex = true): string {
  return id.toString(isHex ? 16 : 10)
}

/** Returns the id of a lease. */
export function leaseText(id: bigint, isHex = true): string {
  if (!isHex) return String(id)
  return id < 0n ? `-${(-id).toString(16).padStart(15, '0')}` : id.toString(16).padStart(16, '0')
}

export function headerJson(header: EtcdctlHeader): Record<string, unknown> {
  return messageJson(ResponseHeader, header) ?? {}
}

/** Shows the answer to a change, which has nothing but its header. */
export function changeView(text: string, header: EtcdctlHeader, isHex: boolean): EtcdctlView {
  return {
    simple: () => [text],
    fields: () => headerFields(header, isHex),
    json: () => ({ header: headerJson(header) }),
  }
}
