/**
 * Reads and writes what Confluent REST Proxy has answered. No package registry has that server, so the
 * recording is plain test data, and `record.ts` renews it by hand.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { print } from '../registry/recording.ts'
import type { Exchange } from './session.ts'

export interface Recording {
  readonly version: string
  /** The exchanges of each scenario, by its title. */
  readonly scenarios: Readonly<Record<string, Exchange[]>>
}

const path = join(import.meta.dirname, 'testdata', 'confluent.json')

export const readRecording = (): Recording => JSON.parse(readFileSync(path, 'utf8'))

export function writeRecording(recording: Recording): void {
  writeFileSync(path, `${print(recording)}\n`)
}
