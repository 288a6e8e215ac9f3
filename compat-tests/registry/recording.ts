/**
 * Reads and writes what Confluent Schema Registry has answered and stored. No package registry has that
 * server, so the recording is plain test data, and `record.ts` renews it by hand.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { StoredRecord } from './schemas-topic.ts'
import type { Exchange } from './session.ts'

export interface Recording {
  readonly version: string
  /** The exchanges of each scenario, by its title. */
  readonly scenarios: Readonly<Record<string, Exchange[]>>
  /** The survey after the last scenario. */
  readonly survey: Exchange[]
  /** The records that the scenarios have left in `_schemas`. */
  readonly records: StoredRecord[]
}

const path = join(import.meta.dirname, 'testdata', 'confluent.json')

export const readRecording = (): Recording => JSON.parse(readFileSync(path, 'utf8'))

export function writeRecording(recording: Recording): void {
  writeFileSync(path, `${print(recording)}\n`)
}

/** Prints each exchange and each record on a line of its own, so that a diff shows what has changed. */
export function print(value: unknown): string {
  if (typeof value !== 'object') return JSON.stringify(value)
  if (Array.isArray(value)) return `[\n${value.map(item => JSON.stringify(item)).join(',\n')}\n]`
  const members = Object.entries(value!).map(([name, inner]) => `${JSON.stringify(name)}: ${print(inner)}`)
  return `{\n${members.join(',\n')}\n}`
}
