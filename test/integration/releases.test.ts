/**
 * Holds the promise that whatever a release has stored opens whole. Each folder in `data-folders/releases`
 * has the files that the build of one commit has written (`write-release.test.ts`), and all contents as that
 * build has read them. Never write the files of a release again to make a test pass.
 *
 * @module-tag system
 */
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { work } from '../../src/queue.ts'
import * as storeModule from '../../src/store.ts'
import {
  expectAllDurableKinds,
  expectKindsOfBackup,
  expectKindsOfBucket,
} from '../support/checkers/promised-kinds.ts'
import { openCluster, unpackKinds } from '../support/fixtures/packed-state.ts'
import {
  DEFAULT_GROUPS,
  queueOptionsOf,
  type ReleaseContents,
  readAccess,
  readContents,
  readRecords,
  readTopicSettings,
  storesOf,
  TIERED_TOPICS,
  WAITING_JOBS,
} from '../support/fixtures/release-contents.ts'
import { enter, loggerhead, openBroker, type StateFixture } from '../support/fixtures/state-fixture.ts'
import { SLICES, slowFilesLeftOut } from '../support/harness/rotation.ts'
import { unpackFolder } from '../support/harness/unpack-folder.ts'

const RELEASES = fileURLToPath(new URL('../data-folders/releases/', import.meta.url))
/** Commands see the real date. The brokers run at the time of the files, so they delete nothing. */
const AT_ANY_AGE = '--expired delete'

test('these tests run in every slice of the rotation', () => {
  const leftOut = Array.from({ length: SLICES }, (_, index) => slowFilesLeftOut(String(index + 1)))
  expect(leftOut.flat()).not.toContain('test/integration/releases.test.ts')
})

/** Expects workers without options to go on where their groups have stopped, and to repeat no job. */
async function expectWorkersToResume(fixture: StateFixture): Promise<void> {
  await fixture.broker.produce('mails', { value: 'new' })
  const resume = async (group: string) => {
    const done: unknown[] = []
    const options = { ...queueOptionsOf(fixture), group, topics: ['mails'], schedules: false }
    await using _worker = await work(options, job => void done.push(String(job.value)))
    await expect.poll(() => done).toEqual([...WAITING_JOBS, 'new'])
  }
  await Promise.all(DEFAULT_GROUPS.map(resume))
}

describe.each(readdirSync(RELEASES))('written by %s', release => {
  async function unpack(name: string) {
    const state = await unpackKinds(`${RELEASES}${release}/${name}.json.gz`)
    const written: ReleaseContents = JSON.parse(readFileSync(`${state.folder}/contents.json`, 'utf8'))
    return { state, written, folder: state.folder }
  }

  test.each(['stopped', 'killed'])('the folder of a %s broker opens whole, and again later', async end => {
    const { state, written } = await unpack(end)
    const first = await openBroker(state)
    await expect.poll(() => readContents(first)).toEqual(written)
    await expectAllDurableKinds(first)
    await first.broker.close()
    const second = await openBroker(state)
    await expect.poll(() => readContents(second)).toEqual(written)
    await expectWorkersToResume(second)
  })

  test('the folders of three brokers open whole, and any two of them have everything', async () => {
    const { state, written } = await unpack('cluster')
    const cluster = await openCluster(state)
    await expectAllDurableKinds(await enter(cluster.node(1), state.notes))
    await cluster.stop(2)
    const fixture = await enter(cluster.node(3), state.notes)
    await expect.poll(() => readContents(fixture), { timeout: 60_000 }).toEqual(written)
    await expectWorkersToResume(fixture)
  })

  test('the backup restores a broker with all contents', async () => {
    const { state, written, folder } = await unpack('backup')
    await loggerhead(`restore ${folder}/backup --data ${folder}/data ${AT_ANY_AGE}`)
    const fixture = await openBroker(state)
    await loggerhead(`remote adopt --yes ${AT_ANY_AGE}`, fixture.broker.address)
    await expectKindsOfBackup(fixture)
    // End offsets and revisions jump after a restore, and the mirror and the subscription follow them.
    const jumped = expect.anything()
    const groups = { ...written.groups, 'mirror.services': jumped, 'push.billing': jumped }
    await expect.poll(() => readContents(fixture)).toEqual({ ...written, groups, bounds: jumped })
    await expectWorkersToResume(fixture)
  })

  test('the bucket alone restores the tiered records, the settings, the offsets and the rights', async () => {
    const { state, written, folder } = await unpack('bucket')
    const fixture = await openBroker(state)
    const { broker, admin } = fixture
    await loggerhead(`remote restore file://${folder}/archive ${AT_ANY_AGE}`, broker.address)
    await expectKindsOfBucket(fixture)
    const tiered = Object.entries(written.records).filter(([topic]) => TIERED_TOPICS.includes(topic))
    expect(await readRecords(fixture, TIERED_TOPICS)).toEqual(Object.fromEntries(tiered))
    expect(await readTopicSettings(fixture, Object.keys(written.topicIds))).toEqual(written.topicSettings)
    expect(written).toMatchObject(await readAccess(admin))
    expect((await broker.group('reports'))!.offsets).toMatchObject([{ offset: 9, metadata: 'monday' }])
  })

  test.each(['stopped', 'killed'])('the embedded stores that were %s open with all entries', async end => {
    const folder = await unpackFolder(`${RELEASES}${release}/stores.json.gz`)
    for (const { name, options, entries } of storesOf(storeModule))
      for (const readOnly of [true, false, true]) {
        await using store = await storeModule.openStore(`${folder}/${end}/${name}`, { ...options, readOnly })
        expect(await Array.fromAsync(store.keys()), name).toHaveLength(entries.length - 3)
        for (const [key, value] of entries.slice(3)) expect(await store.get(key), name).toEqual(value)
      }
  })
})
