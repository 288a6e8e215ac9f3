/**
 * A program that shows what is left in the process after brokers have been closed.
 *
 * It starts one broker with its data in memory and one with its data on disk. Some of the connected clients
 * wait for a response. Then the program closes the brokers. It does the same with clusters, and also kills
 * one of their brokers. In the end, it prints one line for each timer, socket or file that is still open. The
 * program never calls `process.exit`, so it ends only if nothing keeps the process alive.
 */
import { createHook } from 'node:async_hooks'
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createBroker, createCluster } from '../../../src/index.ts'
import { Fetch } from '../../../src/protocol/messages/fetch.ts'
import { ListOffsets } from '../../../src/protocol/messages/list-offsets.ts'
import { Metadata } from '../../../src/protocol/messages/metadata.ts'
import { RawClient } from '../clients/raw-client.ts'

/**
 * The timers and sockets that exist, each with the code that created it. `process.getActiveResourcesInfo`
 * would not list timers that do not keep the process alive.
 */
const alive = new Map<number, string>()
const kinds = new Set(['Timeout', 'TCPSERVERWRAP', 'TCPWRAP'])
createHook({
  init(id, type) {
    if (kinds.has(type)) alive.set(id, `${type} ${new Error().stack?.split('\n').slice(3, 9).join(' ')}`)
  },
  destroy: id => alive.delete(id),
}).enable()

const folder = mkdtempSync(join(tmpdir(), 'loggerhead-close-'))
for (const dataDir of [undefined, folder]) {
  const broker = await createBroker({ dataDir, topics: ['t'] })
  const idle = await RawClient.connect(broker.port)
  const waiting = await RawClient.connect(broker.port)
  await broker.produce('t', [{ value: 'a' }])
  const partitions = [{ partition: 0, fetchOffset: 1, partitionMaxBytes: 1 }]
  const topics = [{ topic: 't', partitions }]
  const fetch = waiting.request(Fetch, 11, { maxWaitMs: 20_000, minBytes: 1, topics })
  const fault = broker.faults.delay('ListOffsets', 60_000)
  const delayed = await RawClient.connect(broker.port)
  const list = delayed.request(ListOffsets, 7, { replicaId: -1, topics: [] })
  while (fault.hits === 0) await idle.request(Metadata, 8, { topics: [] })
  await broker.close()
  await Promise.all([fetch, list, idle.closed, waiting.closed, delayed.closed])
}
for (const dataDir of [undefined, join(folder, 'cluster')]) {
  const cluster = await createCluster({ dataDir, topics: ['t'] })
  await cluster.produce('t', [{ value: 'a' }])
  const client = await RawClient.connect(cluster.node(1).port)
  await cluster.kill(1)
  await client.closed
  await cluster.stop(2)
  await cluster.start(1)
  await cluster.close()
}
for (const path of openFiles()) if (path.startsWith(folder)) console.log(path)
rmSync(folder, { recursive: true, force: true })
// If a timer or socket ends, Node reports this a few turns of the event loop later. So this loop waits for
// ten turns.
for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
for (const resource of alive.values()) console.log(resource)

/** Returns the paths of the open files, or an empty array on systems without `/proc`. */
function openFiles(): string[] {
  const folder = '/proc/self/fd'
  if (!existsSync(folder)) return []
  return readdirSync(folder).flatMap(name => {
    try {
      return [readlinkSync(join(folder, name))]
    } catch {
      return [] // the descriptor that was used to read this folder
    }
  })
}
