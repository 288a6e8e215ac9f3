import { readFile, rm, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import {
  createTopic,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../../../test/support/fixtures/live-broker.ts'
import { segmentName } from '../../storage/log/segment-names.ts'

const SEGMENT = segmentName(0, '.log')

/**
 * Creates a topic with three partitions, and stops the broker. Calls `damage` to change the files of
 * partition 1, and starts the broker again. Returns the broker's address.
 */
async function startDamaged(damage: (folder: string) => Promise<void>): Promise<string> {
  const dataDir = await temporaryFolder()
  const first = await startLiveBroker({ dataDir })
  await createTopic(first.client, 't', { partitions: 3 })
  for (const partition of [0, 1, 2]) {
    for (const value of ['a', 'b']) await produce(first.client, 't', [`${partition}${value}`], { partition })
  }
  await first.broker.close()
  await damage(`${dataDir}/t-1`)
  return (await startLiveBroker({ dataDir })).broker.address
}

test.each([{ options: [] }, { options: ['--group', 'g'] }])(
  'reports an offline partition, and prints the records of the others ($options)',
  { tags: 'system' },
  async ({ options }) => {
    const address = await startDamaged(folder => rm(`${folder}/${SEGMENT}`))
    const result = await runCommand(['consume', 't', '--exit', '-b', address, ...options])
    expect(result).toMatchObject({
      code: 1,
      notes: [expect.stringMatching(/^skipping t-1, which cannot be read: .*KAFKA_STORAGE_ERROR.*check/)],
    })
    expect(result.lines.sort()).toEqual(['0a', '0b', '2a', '2b'])
  },
)

test('reports a partition with a damaged batch, and reads the others completely', async () => {
  const address = await startDamaged(async folder => {
    const bytes = await readFile(`${folder}/${SEGMENT}`)
    bytes[bytes.length - 1]! ^= 1
    await writeFile(`${folder}/${SEGMENT}`, bytes)
  })
  const result = await runCommand(['consume', 't', '--exit', '-b', address])
  expect(result).toMatchObject({
    code: 1,
    notes: [expect.stringMatching(/^skipping t-1, which cannot be read/)],
  })
  expect(result.lines).toEqual(expect.arrayContaining(['0a', '0b', '2a', '2b']))
})
