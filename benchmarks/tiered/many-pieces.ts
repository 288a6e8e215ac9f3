/**
 * Measures what a long history costs a broker that starts.
 *
 * To upload 100,000 pieces would take terabytes. So the broker uploads one record for each of them, and its
 * manifest is then replaced with one that has a full piece for each record. These pieces do not exist, and a
 * start must not ask for them.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { NodeClock } from '../../src/base/node/node-clock.ts'
import { NodeDisk } from '../../src/base/node/node-disk.ts'
import { NodeRandom } from '../../src/base/node/node-random.ts'
import { FolderObjectStore } from '../../src/base/objects/folder-object-store.ts'
import { ManifestBuilder } from '../../src/tiering/format/manifest-builder.ts'
import { TOPICS_PREFIX } from '../../src/tiering/format/names.ts'
import { RemoteMetadataCache, RemotePartition } from '../../src/tiering/format/remote-partition.ts'
import { sleep } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'
import { figure } from '../figure-text.ts'
import type { Finding } from '../finding.ts'
import { load } from '../load.ts'
import { atMost, finding, inTurn, REST_MS } from '../rounds.ts'
import type { Bench } from './bench.ts'
import { Topic, withoutTail } from './topics.ts'

const PIECE_BYTES = 32 << 20

export async function manyPieces(bench: Bench): Promise<Finding[]> {
  const { rounds, pieces } = bench.options
  const store = await bench.folder()
  // With a short delay, the broker would soon look for orphans, which it does once a day.
  const settings = { 'loggerhead.remote.delete.delay.ms': '3600000' }
  const brokers = [
    await bench.loggerhead(store, { settings }),
    await bench.loggerhead(await bench.folder(), { settings }),
  ]
  const topic = await Topic.create(brokers[0]!, 'history', withoutTail)
  await load('produce', topic.broker, {
    ...topic.shape,
    records: 1_000,
    bytes: 10,
    'bytes-max': pieces * 20 + 20_000,
  })
  await topic.whenTailIs(0)
  await Topic.create(brokers[1]!, 'history', {
    'remote.storage.enable': 'true',
    'remote.log.copy.disable': 'true',
  })
  for (const broker of brokers) await broker.stop()
  await splitManifest(store.path, pieces)
  // The first start after a change fills the caches of Node and of the system.
  for (const broker of brokers) await broker.start().then(broker.stop)
  const samples = await inTurn(brokers, rounds, startAndRest)
  const what = `a broker with ${figure(pieces)} pieces, against none`
  return [
    finding(what, 'ms to start', samples, ({ ms }) => ms, atMost(1.1)),
    finding(what, 'MB', samples, ({ megabytes }) => megabytes, atMost(1.1)),
  ]
}

async function splitManifest(folder: string, pieces: number): Promise<void> {
  const [topic] = await readdir(join(folder, TOPICS_PREFIX))
  const world = { clock: new NodeClock(), disk: new NodeDisk(), random: new NodeRandom() }
  const store = new FolderObjectStore(world, folder, { timeoutMs: 30_000, isUnused: () => false })
  const archive = new RemotePartition(store, `${TOPICS_PREFIX}${topic}/`, 0, new RemoteMetadataCache())
  const manifest = await archive.manifest(await archive.newestMark())
  const { id, endOffset: end, writtenAtMs } = manifest
  const draft = new ManifestBuilder(
    archive,
    { ...manifest, pages: [], pieces: [], dropped: [] },
    id,
    Date.now,
  )
  const facts = {
    id,
    bytes: PIECE_BYTES,
    largestTimestamp: writtenAtMs,
    retainedFromMs: writtenAtMs,
    oldestPartMs: writtenAtMs,
    indexCrc: 0,
  }
  for (let startOffset = 0; startOffset < pieces; startOffset++)
    draft.append({ ...facts, startOffset, endOffset: startOffset + 1 < pieces ? startOffset + 1 : end })
  await draft.write(manifest)
  store.close()
}

async function startAndRest(broker: Broker) {
  const ms = await broker.start()
  await sleep(REST_MS)
  const { residentBytes } = await load('usage', broker)
  await broker.stop()
  const { logFile } = broker.nodes[0]!.place
  const failure = /.*will be retried.*/.exec(await readFile(logFile, 'utf8'))
  if (failure) throw new Error(`void: ${failure[0]}`)
  return { ms, megabytes: residentBytes / 1e6 }
}
