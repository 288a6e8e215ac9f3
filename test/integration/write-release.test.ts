/**
 * Lets the build of a commit write the files that `releases.test.ts` opens. Run it once for each release:
 *
 *     RELEASE=5f19fc2c npm run unit -- test/integration/write-release.test.ts
 *
 * It needs the history of the repository, and installs the dependencies of that commit.
 *
 * @module-tag system
 */
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type * as BrokerModule from '../../src/index.ts'
import type * as QueueModule from '../../src/queue.ts'
import type * as StoreModule from '../../src/store.ts'
import { createKinds } from '../support/checkers/state-probes.ts'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'
import { createContents, readContents, storesOf } from '../support/fixtures/release-contents.ts'
import { enter, optionsOf, type StateFixture } from '../support/fixtures/state-fixture.ts'
import { checkOut } from '../support/harness/check-out.ts'
import { packFolder } from '../support/harness/pack-folder.ts'
import { runOrThrow } from '../support/harness/process.ts'

const { RELEASE } = process.env
const SETTINGS = {
  'loggerhead.remote.copy.secrets.enable': true,
  'loggerhead.remote.snapshot.interval.ms': 500,
  'group.initial.rebalance.delay.ms': 0,
  'group.streams.initial.rebalance.delay.ms': 5,
}

describe.runIf(RELEASE)(`the build of ${RELEASE}`, { timeout: 300_000 }, () => {
  let root: string
  const load = <Module>(name: string): Promise<Module> => import(join(root, 'build/src', name))
  const pack = (name: string, folder: string, ...entries: string[]) => {
    const output = new URL(`../data-folders/releases/${RELEASE}/${name}.json.gz`, import.meta.url)
    packFolder(folder, ['notes.json', 'contents.json', ...entries], fileURLToPath(output))
  }

  beforeAll(() => {
    root = mkdtempSync(join(tmpdir(), 'loggerhead-release-'))
    return checkOut(RELEASE!, join(root, 'build'))
  }, 600_000)
  afterAll(() => rmSync(root, { recursive: true, force: true }))

  /** Returns the options of a broker that syncs, as it does in production. */
  function durableOptionsOf(folder: string) {
    const { extraConfig, ...options } = optionsOf({ folder })
    return { ...options, dev: false, extraConfig: { ...extraConfig, ...SETTINGS } }
  }

  async function fill(fixture: StateFixture, folder: string): Promise<void> {
    await createContents(fixture, await load<typeof QueueModule>('queue.ts'))
    await createKinds(fixture)
    // The topics are nearly the last part of a snapshot, so only the second one is surely complete.
    for (const topic of ['first-sign', 'second-sign']) {
      await fixture.broker.createTopic(topic)
      const snapshots = () => globSync(`${folder}/archive/clusters/*/*`).map(file => readFileSync(file))
      await expect.poll(() => snapshots().join(), { timeout: 60_000 }).toContain(topic)
    }
    writeFileSync(`${folder}/contents.json`, JSON.stringify(await readContents(fixture)))
    writeFileSync(`${folder}/notes.json`, JSON.stringify({ ...fixture.notes, timeMs: Date.now() }))
  }

  test('writes the folders of a broker, its backup and its bucket', async () => {
    const folder = await temporaryFolder()
    const { createBroker } = await load<typeof BrokerModule>('index.ts')
    await using broker = await createBroker({ ...durableOptionsOf(folder), host: '127.0.0.1' })
    await fill(await enter(broker), folder)
    pack('killed', folder, 'data', 'archive')
    const backup = ['backup', `${folder}/backup`, '--data', `${folder}/data`]
    await runOrThrow(process.execPath, [join(root, 'build/bin/loggerhead.js'), ...backup])
    await broker.close()
    pack('stopped', folder, 'data', 'archive')
    pack('backup', folder, 'backup', 'archive')
    pack('bucket', folder, 'archive')
  })

  test('writes the folders of three brokers, of which one was stopped and two were killed', async () => {
    const folder = await temporaryFolder()
    const { createCluster } = await load<typeof BrokerModule>('index.ts')
    await using cluster = await createCluster(durableOptionsOf(folder))
    await fill(await enter(cluster.node(2)), folder)
    await cluster.stop(1)
    await Promise.all([cluster.kill(2), cluster.kill(3)])
    pack('cluster', folder, 'data', 'archive')
  })

  test('writes embedded stores, and then deletes the first entries and adds the last ones', async () => {
    const folder = await temporaryFolder()
    const module = await load<typeof StoreModule>('store.ts')
    await using stack = new AsyncDisposableStack()
    for (const { name, options, engine, entries } of storesOf(module))
      for (const end of ['stopped', 'killed']) {
        const open = () => module.openStore(`${folder}/${end}/${name}`, { ...options, engine })
        const first = await open()
        for (const [key, value] of entries.slice(0, 150)) await first.put(key, value)
        await first.close()
        const second = stack.use(await open())
        for (const [key] of entries.slice(0, 3)) await second.delete(key)
        for (const [key, value] of entries.slice(150)) await second.put(key, value)
        if (end === 'stopped') await second.close()
      }
    pack('stores', folder, 'stopped', 'killed')
  })
})
