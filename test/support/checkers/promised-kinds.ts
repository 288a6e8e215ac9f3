/** Checks that a broker has the kinds of state that must survive a restart or a restore. */
import { readFileSync } from 'node:fs'
import { expect } from 'vitest'
import type { StateFixture } from '../fixtures/state-fixture.ts'
import { findKinds } from './state-probes.ts'

/** A transaction is aborted, and a subscription is loaded, a moment after the start. */
const PATIENTLY = { timeout: 60_000 }

/** Reads the table of a page of the reference. */
export function tableOf(name: string) {
  const page = readFileSync(new URL(`../../../docs/reference/${name}.md`, import.meta.url), 'utf8')
  const rows = [...page.matchAll(/^\| ([^|]+) \| ((?:kept|lost)[^|]*) \|(.*)\|$/gm)]
  return { rows, documented: Object.fromEntries(rows.map(([, name, outcome]) => [name, outcome])) }
}

export async function expectAllDurableKinds(fixture: StateFixture): Promise<void> {
  const findLosses = async () =>
    Object.entries(await findKinds(fixture)).filter(([, found]) => found !== 'kept')
  // All of this is only in memory.
  await expect.poll(findLosses, PATIENTLY).toEqual([
    ['injected faults and killed brokers', 'lost'],
    ['log levels', 'lost'],
    ['locks and retries of share groups', 'kept, except locks'],
    ['metric counters, producer ids and revisions', 'kept, except metrics'],
    ['consumer instances of the REST Proxy', 'lost'],
    ['connections and fetch sessions', 'lost'],
  ])
}

export async function expectKindsOfBackup(fixture: StateFixture): Promise<void> {
  const { documented } = tableOf('backup')
  if (!fixture.serviceAddress) delete documented['internal topics and caches of services']
  await expect.poll(() => findKinds(fixture), PATIENTLY).toEqual(documented)
}

export async function expectKindsOfBucket(fixture: StateFixture): Promise<void> {
  // The probes of lost kinds would wait for buckets and volumes that do not exist.
  const promised = Object.fromEntries(
    Object.entries(tableOf('tiered-storage').documented).filter(([, outcome]) => outcome !== 'lost'),
  )
  await expect.poll(() => findKinds(fixture, name => name in promised), PATIENTLY).toEqual(promised)
}
