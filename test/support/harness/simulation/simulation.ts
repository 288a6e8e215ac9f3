/**
 * Simulates several machines in one process. They share virtual time and a network in memory, and each has a
 * disk that keeps only synced data when the power fails.
 *
 * The seed determines everything that happens. Each purpose has its own random numbers, so a change in one
 * place does not affect the others.
 */
import type { HostProcess, ProcessUsage } from '../../../../src/base/host-process.ts'
import { MemoryDisk, type PowerCut } from '../../../../src/base/memory/memory-disk.ts'
import { MemoryNetwork } from '../../../../src/base/memory/memory-network.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { World } from '../../../../src/base/world.ts'
import { loadFormat, SCHEMA_TYPES } from '../../../../src/schemas/formats.ts'
import type { Services } from '../../../../src/services/catalogue.ts'
import { SERVICES } from '../../../../src/services/index.ts'
import { SeededRandom } from '../../fakes/seeded-random.ts'
// The broker imports these modules when it needs them. The simulation would not wait until they are loaded,
// and hours of simulated time could pass. So they are loaded in advance.
import '../../../../src/storage/btree/btree.ts'
import '../../../../src/storage/engine/memory-engine.ts'
import '../../../../src/blob-log/node/blob-log-host.ts'
import '../../../../src/broker/introspection/views.ts'
import '../../../../src/broker/metrics/broker-metrics.ts'
import '../../../../src/cluster/quorum-parts.ts'
import '../../../../src/state-machines/partition-shared-log.ts'
import '../../../../src/kv/node/local-kv-node.ts'
import '../../../../src/kv/backup/send-snapshot.ts'
import '../../../../src/broker/service-clients/service-clients.ts'
import '../../../../src/server/tcp-port.ts'
import '../../../../src/storage/lsm/lsm.ts'
import '@prometheus-io/client/lib/registry.js'
import { MemoryHttpServer } from '../../fakes/memory-http-server.ts'
import { MemoryObjectStore } from '../../fakes/memory-object-store.ts'
import { LinkStalls } from './link-stalls.ts'
import { Schedule } from './schedule.ts'
import { VirtualClock, type VirtualClockOptions } from './virtual-clock.ts'

/** Loads the modules of services and of their state machines in advance, for the same reason. */
export async function preload(services: Services): Promise<void> {
  await Promise.all(
    services.flatMap(({ load, state }) => [load(), state?.kind === 'internal topic' && state.load?.()]),
  )
}

const ofConsole = [
  import('../../../../src/services/api/openapi.ts'),
  import('../../../../src/services/console/api.ts'),
  import('../../../../src/services/console/routes.ts'),
]
const tiering = import('../../../../src/tiering/running-tiering.ts')
await Promise.all([preload(SERVICES), tiering, ...ofConsole, ...SCHEMA_TYPES.map(loadFormat)])

/** The longest time that an operation of a disk and a message between two hosts take. */
const DISK_MS_MAX = 2
const NETWORK_MS_MAX = 1
const NOTES_MAX = 200

export class Simulation {
  readonly schedule = new Schedule()
  readonly random: Random
  readonly network: MemoryNetwork
  /** The bucket that every `s3://` URL names. Its calls name the host as their `caller`. */
  readonly bucket = new MemoryObjectStore(new VirtualClock(this.schedule, 'bucket'))
  /** Number of files that all disks have had. */
  files = 0
  /** Maximum additional delay in milliseconds of everything that a host sends or receives, by its name. */
  readonly slowHosts = new Map<string, number>()
  readonly stalls = new LinkStalls(() => this.schedule.now)
  /** The newest events, for the report of a failure. */
  readonly #notes: string[] = []

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    const delays = this.random.fork('network')
    this.network = new MemoryNetwork({
      clock: new VirtualClock(this.schedule, 'network'),
      delay: (from, to) =>
        fractionOf(NETWORK_MS_MAX + this.#slownessOf(from, to), delays) + this.stalls.takeDelay(from, to),
    })
  }

  /** Notes an event that helps to understand a failure. */
  note(text: string): void {
    this.#notes.push(`${this.schedule.now.toFixed(1)} ${text}`)
    if (this.#notes.length > NOTES_MAX) this.#notes.shift()
  }

  get notes(): readonly string[] {
    return this.#notes
  }

  #slownessOf(from: string, to: string): number {
    return (this.slowHosts.get(from) ?? 0) + (this.slowHosts.get(to) ?? 0)
  }
}

/** A machine whose process can be started, paused and killed, and whose power can fail. */
export class SimulatedHost {
  readonly name: string
  disk: MemoryDisk
  clock: VirtualClock
  /** Called before each change of the disk. If it cuts the power, the change does not happen. */
  beforeChange: ((path: string) => void) | undefined
  readonly #simulation: Simulation
  readonly #random: Random
  #starts = 0
  #clockErrorMs = 0

  constructor(simulation: Simulation, name: string) {
    this.#simulation = simulation
    this.#random = simulation.random.fork(name)
    this.name = name
    this.clock = new VirtualClock(simulation.schedule, name)
    this.disk = this.#newDisk('disk')
    this.#traceDisk()
  }

  /** Returns the surroundings of a new process on this machine. */
  boot(options?: VirtualClockOptions): World {
    this.clock = new VirtualClock(this.#simulation.schedule, this.name, options)
    this.clock.leap(this.#clockErrorMs)
    const network = this.#simulation.network.host(this.name, this.clock)
    const { clock } = this
    return {
      clock,
      random: this.#random.fork(`start ${++this.#starts}`),
      disk: this.disk,
      network,
      http: new MemoryHttpServer(network, this.clock),
      readDocument: () => Promise.reject(new Error('a simulated host has no web')),
      host: idleProcessOn(this.name),
      openBucket: ({ prefix }) => this.#simulation.bucket.open({ clock, prefix, caller: this.name }),
    }
  }

  get clockErrorMs(): number {
    return this.#clockErrorMs
  }

  /** Sets the machine's wall clock ahead of the true time, or behind it, also for later processes. */
  setClockError(ms: number): void {
    this.clock.leap(ms - this.#clockErrorMs)
    this.#clockErrorMs = ms
  }

  /** Cuts the power. By default, a random choice of the data that is not synced survives. */
  cutPower(cut: PowerCut = { random: this.#random.fork(`power cut ${this.#starts}`) }): void {
    this.#end()
    this.disk = this.disk.crash(cut)
    this.#traceDisk()
  }

  /** Kills the process. Everything that it has written survives. */
  kill(): void {
    this.#end()
    this.disk = this.disk.kill()
    this.#traceDisk()
  }

  /** Kills the process, and replaces the disk by an empty one. */
  loseDisk(): void {
    this.#end()
    this.disk = this.#newDisk(`disk after start ${this.#starts}`)
    this.#traceDisk()
  }

  /** Kills the process, and removes a folder that has a disk of its own. */
  loseFolder(path: string): void {
    this.kill()
    this.disk.lose(path)
  }

  #newDisk(name: string): MemoryDisk {
    const delays = this.#random.fork(name)
    return new MemoryDisk({
      schedule: run => void this.clock.after(fractionOf(DISK_MS_MAX, delays), run, 'disk'),
      birth: () => String(++this.#simulation.files).padStart(16, '0'),
    })
  }

  #end(): void {
    this.clock.stop()
    this.#simulation.network.kill(this.name)
  }

  #traceDisk(): void {
    this.disk.beforeChange = ({ kind, path }) => {
      this.#simulation.schedule.note(`${this.name} ${kind} ${path}`)
      this.beforeChange?.(path)
    }
  }
}

function fractionOf(ms: number, random: Random): number {
  return (ms * random.below(1_000)) / 1_000
}

const usage: ProcessUsage = {
  nodeVersion: 'v0.0.0',
  startedAtSeconds: 0,
  userSeconds: 0,
  systemSeconds: 0,
  residentBytes: 0,
  heapUsedBytes: 0,
  heapTotalBytes: 0,
  externalBytes: 0,
  loopActiveMs: 0,
  loopIdleMs: 0,
  loopDelay: { meanSeconds: 0, p99Seconds: 0, maxSeconds: 0 },
  openFiles: undefined,
  openFilesMax: undefined,
  diskReadBytes: undefined,
  diskWrittenBytes: undefined,
}

function idleProcessOn(machineName: string): HostProcess {
  return {
    machineName,
    openFilesMax: undefined,
    heapBytesMax: 4 * 2 ** 30,
    memoryBytesMax: 16 * 2 ** 30,
    ipAddresses: () => [machineName],
    usage: () => usage,
    loopTimes: () => ({ activeMs: 0, idleMs: 0 }),
  }
}
