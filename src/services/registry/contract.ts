/**
 * Defines how other services and the helpers for tests use the schema registry.
 *
 * Invariants of `SchemaAccess`:
 * - Each call has the caller's rights and the registry's limits, as if it had come to the registry's port.
 * - Only a change creates the topic `_schemas`.
 * - No schema and no payload is parsed on the event loop.
 */

import type { SchemaSource } from '../../schemas/format.ts'
import type { SchemaLookup } from '../../schemas/tasks.ts'
import { type CancellableCaller, contract, uncheckedContract } from '../contract.ts'

export const SchemaRegistry = contract<SchemaAccess, CancellableCaller>('schemas')
export const UncheckedRegistry = uncheckedContract<RegistryControl>('schemas')

/** Its methods reject with an `HttpError` that has `{"error":"SUBJECT_NOT_FOUND","message":"…"}`. */
export interface SchemaAccess {
  /** Calls the REST API without a socket. Do not change the result, which the registry may share. */
  request<Result>(method: string, url: string, body?: object): Promise<Result>
  /**
   * Waits up to a second until this broker has all earlier writes, and resolves with whether it has. Later
   * GET requests then ask no leader. So they are quick, and work without a majority.
   */
  catchUp(): Promise<boolean>
  /** Returns the schemas with the ids or GUIDs that records name. `subject` is that of their topic. */
  findSources(ids: readonly (number | string)[], subject: string): Promise<SchemaLookup[]>
  /**
   * Encodes JSON by the latest schema of a subject, and puts its id in front. In Protobuf,
   * `message` names the message. The default is the first one.
   */
  fromJson(subject: string, json: string, message?: string): Promise<Buffer>
}

/** The registry, for the program that starts or embeds a broker. It needs no rights. */
export interface RegistryControl {
  /** Calls the REST API without a socket. An error has Confluent's `error_code` as its `code`. */
  request<Result>(method: string, url: string, body?: object): Promise<Result>
  /** Returns the schema with an id or a GUID. */
  findSchema(id: number | string, subject: string): Promise<SchemaSource | undefined>
  /** Writes to `host.testing.pastTopics`, on one broker, before a full `reset()` deletes the topics. */
  prepareReset(): Promise<void>
}
