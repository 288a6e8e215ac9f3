/**
 * Lists all messages of the protocol: requests, responses, headers and internal records. Finds a message by
 * the name that it has in Kafka, such as `FetchRequest`. Only tools and tests use this file.
 */
import { RequestHeader, ResponseHeader } from './header.ts'
import * as consumerProtocol from './internal/consumer-protocol.ts'
import * as controlRecords from './internal/control-records.ts'
import { groupRecords, shareStateRecords, transactionRecords } from './internal/coordinator-records.ts'
import { DefaultPrincipalData } from './internal/principal.ts'
import { QuorumStateData } from './internal/quorum-state.ts'
import { AbortedTxn } from './internal/transaction-records.ts'
import * as apisByName from './messages/index.ts'
import type { AnyApi, AnyMessage } from './schema.ts'

/** All APIs of Kafka, in the order of their keys. */
export const apis: readonly AnyApi[] = Object.values<AnyApi>(apisByName).sort((a, b) => a.key - b.key)

const recordTypes = Object.values({ ...groupRecords, ...transactionRecords, ...shareStateRecords })

export const allMessages: readonly AnyMessage[] = [
  ...apis.flatMap(api => [api.request, api.response]),
  RequestHeader,
  ResponseHeader,
  ...recordTypes.flatMap<AnyMessage>(({ key, value }) => [key, value]),
  ...Object.values(controlRecords),
  ...Object.values(consumerProtocol),
  DefaultPrincipalData,
  QuorumStateData,
  AbortedTxn,
]

const byName = new Map(allMessages.map(message => [message.name, message]))

export function findAnyMessage(name: string): AnyMessage | undefined {
  return byName.get(name)
}
