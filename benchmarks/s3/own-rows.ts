/** The rows that need no peer: a killed leader, memory and disk space. */
import { sleep } from '../../test/support/harness/process.ts'
import { diskBytes, findLeader, peakMiB, print, sampleDuring, upTo } from '../blobs/meters.ts'
import { figure, printFinding } from '../figure-text.ts'
import { inTurn } from '../rounds.ts'
import type { Row } from './bench.ts'
import { endpointsOf, generate } from './servers.ts'

export const failover: Row = async bench => {
  const [pauses] = await inTurn([3], bench.options.rounds, async nodes => {
    const server = await bench.ours(nodes)
    const leader = await findLeader(server, '__bucket.bench')
    const others = { endpoints: endpointsOf(server.ports.toSpliced(leader, 1)), connections: 4 }
    const kill = server.pids()[leader]!
    const { longestMs, requests } = await generate(server, 'put', { ...others, kill, seconds: 3 })
    await generate(server, 'get', { ...others, requests }) // fails if an acknowledged object is lost
    await server.remove()
    return longestMs
  })
  print('three nodes: longest PUT when the leader is killed', 'ms', pauses!, upTo(2_000))
}

export const memory: Row = async bench => {
  const peaksOf = async (bytes: number) => {
    const server = await bench.ours()
    const peaks = await Array.fromAsync(['put', 'get'], async mode => {
      await generate(server, mode, { bytes, requests: 1, seconds: 90 })
      return peakMiB(server)
    })
    await server.remove()
    return peaks
  }
  const bytes = bench.scaled(5 * 2 ** 30)
  const [small, large] = [await peaksOf(5e6), await peaksOf(bytes)]
  for (const [at, steps] of ['PUT', 'PUT and GET'].entries()) {
    const what = `${steps} of one object of ${figure(bytes / 2 ** 30)} GiB, against one of 5 MB`
    printFinding({ what, unit: 'peak MiB', ours: [large[at]!], theirs: [small[at]!] })
    print(what, 'MiB more', [large[at]! - small[at]!], upTo(64))
  }
}

export const overwrite: Row = async bench => {
  const server = await bench.ours()
  const [keys, bytes, waitSeconds] = [40, bench.scaled(50e6), bench.scaled(120)]
  const share = async () => (await diskBytes(server)) / (keys * bytes)
  const shape = { keys, bytes, connections: 2, unsigned: true, seconds: 150 }
  const writing = generate(server, 'put', { ...shape, requests: 11 * keys })
  const shares = await sampleDuring(writing, share)
  await generate(server, 'get', { ...shape, requests: keys })
  const what = `overwrite ${figure((keys * bytes) / 1e9)} GB ${Math.floor((await writing).requests / keys) - 1} times`
  print(what, 'peak disk use ÷ live bytes', [Math.max(...shares)], upTo(2.2))
  print(what, 'final disk use ÷ live bytes', shares.slice(-1), upTo(2.2))
  await generate(server, 'delete', { requests: keys })
  const deletedAt = performance.now()
  const waited = () => (performance.now() - deletedAt) / 1_000
  while (waited() < waitSeconds && (await share()) > 0.01) await sleep(500)
  print(`${figure(waited())} s after deleting it`, '% of its bytes on disk', [100 * (await share())], upTo(5))
}
