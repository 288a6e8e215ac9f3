/**
 * Loads Confluent's client for Node, a binding of librdkafka, and contains what its suites share.
 *
 * The version of librdkafka depends on how this machine got the binding. So results have the codes of errors,
 * and not the texts.
 */
import type * as Confluent from '@confluentinc/kafka-javascript'
import { installConfluentBinding } from '../support/confluent-binding.ts'
import { suitesFolder } from '../support/recordings.ts'

/** Reason why the client cannot run on this machine. Undefined if it can run. */
export const confluentMissing = await installConfluentBinding(suitesFolder)

/** The client's module. It is undefined if the client is missing, so use it only inside of tests. */
export const confluent = (
  confluentMissing ? undefined : (await import('@confluentinc/kafka-javascript')).default
) as typeof Confluent

/** Returns the name of the error with which an action fails, such as `ERR_TOPIC_ALREADY_EXISTS`, or null. */
export const errorOf = (action: Promise<unknown>): Promise<string | null> => action.then(() => null, nameOf)

interface ClientError {
  code: number
  /** The errors of single topics. */
  errors?: ClientError[]
  /** The results of single groups. */
  groups?: { error: ClientError }[]
}

export function nameOf(error: ClientError): string {
  const { code } = error.errors?.[0] ?? error.groups?.[0]?.error ?? error
  const [name] = Object.entries(confluent.CODES.ERRORS).find(([, one]) => one === code) ?? []
  if (!name || name === 'ERR_UNKNOWN') throw error
  return name
}

/** Returns the texts `v0`, `v1` and so on. */
export const numbered = (count: number) => Array.from({ length: count }, (_, index) => `v${index}`)
