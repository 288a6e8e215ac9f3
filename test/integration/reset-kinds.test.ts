/** Compares the table of what a reset does with the broker's own lists, the reference, and a real broker. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { ConfigResourceCode } from '../../src/cluster/metadata/metadata-image.ts'
import { KEPT, STATE_KINDS } from '../../src/embedded/reset/kinds.ts'
import { MetadataRecordType } from '../../src/protocol/internal/cluster-metadata.ts'
import { SERVICES } from '../../src/services/index.ts'
import { BROKER_TOPICS } from '../../src/state-machines/broker-topics.ts'
import { createKinds, findKinds, PROBES } from '../support/checkers/state-probes.ts'
import { openBroker } from '../support/fixtures/state-fixture.ts'

const wordFor = (step: unknown) => (step === KEPT ? 'kept' : 'reset')

test('every type of metadata, internal topic and service belongs to a kind of state', () => {
  const sources = [
    ...Object.keys(MetadataRecordType).map(name => `record ${name}`),
    ...Object.keys(ConfigResourceCode).map(name => `settings ${name}`),
    ...BROKER_TOPICS.filter(({ create }) => create).map(({ name }) => `topic ${name}`),
    ...SERVICES.map(({ name }) => `service ${name}`),
  ]
  const listed = Object.values(PROBES).flatMap(({ sources = [] }) => sources)
  expect(new Set(listed)).toEqual(new Set(sources))
})

test('the reference has the table', () => {
  const page = readFileSync(new URL('../../docs/reference/embedding.md', import.meta.url), 'utf8')
  expect(page.match(/^\| .+ \| (kept|reset) \| (kept|reset) \|$/gm)).toEqual(
    STATE_KINDS.map(kind => `| ${kind.name} | ${wordFor(kind.full)} | ${wordFor(kind.keepingClients)} |`),
  )
})

test.each([false, true])(
  'a reset does to each kind what the table says (keepClients: %s)',
  { tags: 'system' },
  async keepClients => {
    const fixture = await openBroker({ disk: new MemoryDisk(), hasSample: true })
    await createKinds(fixture)
    expect(await findKinds(fixture)).toEqual(
      Object.fromEntries(STATE_KINDS.map(({ name }) => [name, 'kept'])),
    )
    await fixture.broker.reset({ keepClients })
    const column = STATE_KINDS.map(({ name, full, keepingClients }) => [
      name,
      (keepClients ? keepingClients : full) === KEPT ? 'kept' : 'lost',
    ])
    expect(await findKinds(fixture)).toEqual(Object.fromEntries(column))
  },
)
