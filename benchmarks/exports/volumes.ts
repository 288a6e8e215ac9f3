/**
 * `npm run bench -- volumes`: compares volumes with the plugin `file` of nbdkit, through fio and nbdcopy.
 *
 * Invariant: both sides of a row promise the same. Loggerhead syncs each write before it answers. So does the
 * peer `nbdkit-synced`. The plain nbdkit syncs only for a FLUSH, so it gets only reads, and copies with one.
 */

import { runOrThrow, until } from '../../test/support/harness/process.ts'
import { Bench } from '../blobs/bench.ts'
import { runGroup } from '../blobs/command.ts'
import {
  diskBytes,
  findLeader,
  longestTurn,
  metric,
  peakMiB,
  print,
  sampleDuring,
  upTo,
} from '../blobs/meters.ts'
import { printFinding } from '../figure-text.ts'
import { atLeast } from '../rounds.ts'
import { ask, compareCopies, measure, PATIENCE, printSpeed, randomFile } from './clients.ts'
import { copyIn, loggerhead, newVolume, peers, serve, type VolumeServer } from './volume-servers.ts'

type VolumeBench = Bench<VolumeServer, keyof typeof peers>

/** Creates a volume, and writes random bytes to all of it. */
async function fullVolume(server: VolumeServer, megabytes: number) {
  const volume = await newVolume(server, megabytes)
  await fio(volume.url, { rw: 'write', bs: '1m', iodepth: 8, end_fsync: 1 })
  return volume
}

let seeds = 0

/** Runs fio, by default with blocks of 4 KiB and a depth of 32. Throws if a request has failed. */
async function fio(uri: string, shape: Record<string, string | number>) {
  const defaults = { name: 'bench', ioengine: 'nbd', uri, bs: '4k', iodepth: 32, verify_state_save: 0 }
  const options = { 'output-format': 'json', ...defaults, randseed: ++seeds, ...shape }
  const text = await runOrThrow(
    'fio',
    Object.entries(options).map(([name, value]) => `--${name}=${value}`),
    PATIENCE,
  )
  const [job] = JSON.parse(text.slice(text.indexOf('{'))).jobs
  if (job.error !== 0) throw new Error(`fio got the error ${job.error} from ${uri}`)
  const done = `${shape.rw}`.endsWith('read') ? job.read : job.write
  return { amount: done.total_ios as number, seconds: done.runtime / 1_000, longestMs: done.lat_ns.max / 1e6 }
}

/** Compares a load of fio on full volumes. Returns a function that measures one depth. */
async function prepareFio(bench: VolumeBench, other: keyof typeof peers, rw: string) {
  const servers = await bench.start([other])
  const full = await bench.inTurn(
    servers.keys(),
    side => fullVolume(servers.get(side)!, bench.scaled(2_000)),
    1,
  )
  return (iodepth: number) =>
    bench.warmInTurn(servers, (server, seconds, side) => {
      const shape = { rw, iodepth, time_based: 1, runtime: `${Math.round(seconds * 1_000)}ms` }
      return measure(server, () => fio(full.get(side)![0]!.url, shape))
    })
}

async function write(bench: VolumeBench): Promise<void> {
  const atDepth = await prepareFio(bench, 'nbdkit-synced', 'randwrite')
  printSpeed(bench, 'random writes of 4 KiB × 32, each synced', 'writes', await atDepth(32), atLeast(1))
  printSpeed(bench, 'random writes of 4 KiB × 1, each synced', 'writes', await atDepth(1), atLeast(0.7))
}

async function read(bench: VolumeBench): Promise<void> {
  const atDepth = await prepareFio(bench, 'nbdkit', 'randread')
  printSpeed(bench, 'random reads of 4 KiB × 32', 'reads', await atDepth(32), atLeast(0.4))
}

async function copy(bench: VolumeBench): Promise<void> {
  await compareCopies(bench, await bench.start(['nbdkit']), bench.scaled(2_000), {
    name: 'nbdcopy',
    place: async (server, megabytes) => (await newVolume(server, megabytes)).url,
    put: copyIn,
    get: url => runOrThrow('nbdcopy', [url, 'null:'], PATIENCE),
    print: 'nbdcopy "$0" - | head -c "$(stat -c %s "$1")"',
  })
}

async function overwrite(bench: VolumeBench): Promise<void> {
  const [server, megabytes] = [await bench.ours(), bench.scaled(2_000)]
  const { url, bytes } = await fullVolume(server, megabytes)
  // Each block has the number of its pass and its own position, so a stale or misplaced one is found.
  const blocksOf = (pass: number) => ({ bs: '16k', verify: 'pattern', verify_pattern: `"pass ${pass}"%o` })
  const passes = Array.fromAsync([1, 2, 3, 4, 5], async pass => {
    const { seconds } = await fio(url, { rw: 'randwrite', ...blocksOf(pass), do_verify: 0 })
    return bytes / 1e6 / seconds
  })
  const shares = await sampleDuring(passes, async () => (await diskBytes(server)) / bytes)
  await fio(url, { rw: 'read', ...blocksOf(5) })
  const [what, speeds] = [`overwrite ${megabytes} MB five times in random blocks of 16 KiB`, await passes]
  printFinding({
    what,
    unit: 'MB/s of the last pass against the first',
    ours: speeds.slice(-1),
    theirs: speeds.slice(0, 1),
    must: atLeast(0.5),
  })
  print(what, 'MB/s of all passes', speeds)
  print(what, 'peak disk use ÷ live bytes', [Math.max(...shares)], upTo(2.5))
}

async function snapshot(bench: VolumeBench): Promise<void> {
  const [server, megabytes] = [await bench.ours(), bench.scaled(10_000)]
  const { name } = await fullVolume(server, megabytes)
  let snapshots = 0
  const take = async () => {
    const began = performance.now()
    await ask(server, 'POST', `/volumes/${name}/snapshot`, { name: `s${++snapshots}` })
    return performance.now() - began
  }
  const samples = await bench.inTurn(['loggerhead'], take)
  print(`a snapshot of ${megabytes} MB`, 'ms', samples.get('loggerhead')!, upTo(50))
}

async function failover(bench: VolumeBench): Promise<void> {
  const pauses = await bench.inTurn(['loggerhead'], async () => {
    const server = await bench.ours(3)
    const { name, url, bytes } = await newVolume(server, 4)
    const leader = await findLeader(server, `__volume.${name}`)
    const other = url.replace(`:${server.ports[0]}/`, `:${server.ports[(leader + 1) % 3]}/`)
    const written = async () => Math.max(...(await metric(server, 'loggerhead_volumes_live_bytes'))) / bytes
    const kill = async () => {
      await until('fio to write', async () => (await written()) > 0.2)
      if ((await written()) > 0.8) throw new Error('the kill would come after the last write')
      await server.broker.nodes[leader]!.end('SIGKILL')
    }
    // The rate makes the writes last at least two seconds. Then fio reads each block, and checks it.
    const shape = { rw: 'randwrite', iodepth: 4, rate_iops: ',500', verify: 'crc32c' }
    const [{ longestMs }] = await Promise.all([fio(other, shape), kill()])
    await server.remove()
    return longestMs
  })
  print(
    'three nodes: longest write when the leader is killed, without an error',
    'ms',
    pauses.get('loggerhead')!,
    upTo(2_000),
  )
}

async function memory(bench: VolumeBench): Promise<void> {
  const server = await bench.ours(1, true)
  const after = async (megabytes: number) => {
    const [file, { url }] = [await randomFile(bench.options, megabytes), await newVolume(server, megabytes)]
    await longestTurn(server) // forgets the turns until now
    await copyIn(file, url)
    return { turnMs: await longestTurn(server), peak: peakMiB(server) }
  }
  const [small, large] = [await after(5), await after(bench.scaled(2_000))]
  const what = `nbdcopy of ${bench.scaled(2_000)} MB in`
  print(what, 'longest turn of the event loop in ms', [large.turnMs], upTo(20))
  printFinding({ what, unit: 'peak MiB against that for 5 MB', ours: [large.peak], theirs: [small.peak] })
}

await runGroup<VolumeBench>({
  name: 'volumes',
  rows: { write, read, copy, overwrite, snapshot, failover, memory },
  peers: Object.keys(peers),
  diskBytes: 20e9,
  scale: 0.25,
  needs: 'It also needs Go. fio, nbdcopy and nbdkit come from /usr/bin, or from Debian through apt.',
  open: options => new Bench(options, { loggerhead, peers, serve }),
})
