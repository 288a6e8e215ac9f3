/**
 * Simulated machines, each with a broker, and the faults that befall them. Three found the cluster, and each
 * of the others knows the address of one member.
 *
 * A supervisor starts a broker again after its process has ended. A broker that ends by itself is an error,
 * unless its disk was full, or its metadata can no longer be brought up to date.
 */
import { type Clock, pause } from '../../src/base/clock.ts'
import type { LogFields, Logger } from '../../src/base/logger.ts'
import type { Random } from '../../src/base/random.ts'
import type { Thread } from '../../src/base/thread.ts'
import type { Broker } from '../../src/broker/broker.ts'
import { type ServedBroker, startServedBroker } from '../../src/server/served-broker.ts'
import { allSettings } from '../../src/services/catalogue.ts'
import { RACK_AWARE_SELECTOR } from '../../src/settings/broker-settings.ts'
import { loadConfig } from '../../src/settings/load.ts'
import { SimulatedHost, type Simulation } from '../support/harness/simulation/simulation.ts'
import { NARROW_LINK, slowDown } from '../support/harness/simulation/slow-links.ts'
import { VirtualClock } from '../support/harness/simulation/virtual-clock.ts'
import { ambush } from './ambush.ts'
import { delayFrames, type Stall } from './delayed-frames.ts'
import {
  describeFault,
  type Fault,
  FOUNDERS,
  type MemberChange,
  type Misconfiguration,
  type StoreFaultKind,
} from './fault-plan.ts'
import { FlippedBits } from './flipped-bits.ts'
import { ForeignCluster } from './foreign-cluster.ts'
import { makeMistake } from './mistakes.ts'
import { rollOut } from './rollout.ts'

const CLIENT_PORT = 9092
const PEER_PORT = 9093
const STORE_PORT = 2379
const REGISTRY_PORT = 8081
const BUS_PORT = 8082
const S3_PORT = 9000
const RESTART_MS = 300
const RACKS = 4
/** Maximum additional delay of a message on a slow way, and of an operation on a slow disk. */
const SLOW_NETWORK_MS = 400
const SLOW_DISK_MS = 150
const TASK_MS_MAX = 10
/** The power fails when a file with this text in its path is changed, or after some time. */
const FILES = ['journal', 'journal', 'checkpoint', '.log', '.snapshot', '']
const CUT_MS_MAX = 50
/** The log directories of each node. The first one gets the metadata. */
export const DIRECTORIES = ['/data/1', '/data/2'] as const
/** Maximum room on a disk that is nearly full. */
const ROOM_BYTES = 100_000

export const nameOf = (nodeId: number) => `node-${nodeId}`
export const addressOf = (nodeId: number) => ({ host: nameOf(nodeId), port: CLIENT_PORT })
export const storeAddressOf = (nodeId: number) => ({ host: nameOf(nodeId), port: STORE_PORT })
export const registryAddressOf = (nodeId: number) => ({ host: nameOf(nodeId), port: REGISTRY_PORT })
export const busAddressOf = (nodeId: number) => ({ host: nameOf(nodeId), port: BUS_PORT })
export const s3AddressOf = (nodeId: number) => ({ host: nameOf(nodeId), port: S3_PORT })

export type Settings = Readonly<Record<string, string | number>>

export type Breakdown = Exclude<Fault['kind'], MemberChange | StoreFaultKind | Misconfiguration>

export class ClusterNode {
  readonly id: number
  readonly host: SimulatedHost
  /** Undefined while the broker is down or starts. Closing it also closes its ports. */
  broker: Broker | undefined
  /** Those of the broker that has started last. */
  blobLogs!: ServedBroker['blobLogs']
  isUp = false
  /** False before the machine is set up, and after it was taken away. Nothing starts it then. */
  isPresent = true
  /** Whether the node was removed, or its disk has gone back. */
  mayBeOutdated = false
  peerPort = PEER_PORT
  /** The settings in which it differs from the others, from its next start on. */
  settings: Settings = {}
  /** Number of starts and ends of the process. What an earlier process reports does not count. */
  change = 0

  constructor(id: number, host: SimulatedHost) {
    this.id = id
    this.host = host
  }
}

export class ClusterNodes {
  /** The nodes in the order of their ids, including those that are not present. */
  readonly machines: readonly ClusterNode[]
  readonly clock: VirtualClock
  readonly flippedBits: FlippedBits
  /** Resolves when the rollout has ended, which depends on the brokers. Undefined if none has begun. */
  rollout: Promise<void> | undefined
  /** Resolves when an operator has made a mistake with a folder. Undefined if none has begun to. */
  mistake: Promise<void> | undefined
  /** Called when the frames of a link are about to be delayed. */
  onStall: (stall: Stall) => void = () => {}
  /** The ids of the nodes whose address a new one may get. */
  seeds: readonly number[] = FOUNDERS
  onStarted: (broker: Broker) => void = () => {}
  readonly foreign: ForeignCluster
  readonly #simulation: Simulation
  readonly #random: Random
  readonly #settings: Settings
  readonly #fail: (text: string) => void

  /** `fail` is called if a broker does something that it never may. */
  constructor(simulation: Simulation, brokers: number, settings: Settings, fail: (text: string) => void) {
    this.#simulation = simulation
    this.#random = simulation.random.fork('disks')
    this.#settings = settings
    this.#fail = fail
    this.clock = new VirtualClock(simulation.schedule, 'supervisor')
    this.machines = Array.from(
      { length: brokers },
      (_, at) => new ClusterNode(at + 1, new SimulatedHost(simulation, nameOf(at + 1))),
    )
    this.flippedBits = new FlippedBits(simulation, this.machines)
    const configOf = (id: number) =>
      loadConfig({ table: allSettings(), overrides: { ...settingsOf(id), ...settings } })
    this.foreign = new ForeignCluster(simulation, new Map(FOUNDERS.map(id => [id, nameOf(id)])), configOf)
  }

  /** The nodes that are present. */
  get all(): ClusterNode[] {
    return this.machines.filter(({ isPresent }) => isPresent)
  }

  start(node: ClusterNode): void {
    if (node.isUp || !node.isPresent) return
    this.foreign.leave(node.id)
    node.isUp = true
    const change = ++node.change
    const isPresent = () => node.change === change
    const config = loadConfig({
      table: allSettings(),
      overrides: {
        ...settingsOf(node.id, node.peerPort),
        ...this.#seedOf(node),
        ...this.#settings,
        ...node.settings,
      },
    })
    const world = node.host.boot()
    const openThread = () => slowThread(world.clock, world.random.fork('thread'))
    const options = { ...world, openThread, config, logger: this.#loggerOf(node, isPresent) }
    startServedBroker(options).then(
      ({ broker, close, blobLogs }) => {
        if (!isPresent()) return
        node.broker = { ...broker, close }
        node.blobLogs = blobLogs
        this.onStarted(broker)
        this.#simulation.note(`node ${node.id} has started`)
        broker.failed.then(error => isPresent() && this.#ended(node, error))
      },
      error => isPresent() && this.#ended(node, error),
    )
  }

  #seedOf({ id }: ClusterNode): Settings {
    if (id <= FOUNDERS.length) return {}
    const seeds = this.seeds.filter(seed => seed < id && this.machines[seed - 1]!.isPresent)
    const seed = this.machines[seeds[this.#random.below(seeds.length)]! - 1]!
    return {
      'controller.quorum.voters': '',
      'controller.quorum.bootstrap.servers': `${seed.host.name}:${seed.peerPort}`,
    }
  }

  /** Ends the processes of some nodes in the same moment, and starts them again later. */
  stop(nodes: readonly ClusterNode[], hasPower: boolean, downMs: number): void {
    for (const node of nodes) {
      if (!node.isUp) continue
      node.isUp = false
      node.broker = undefined
      const change = ++node.change
      if (hasPower) node.host.kill()
      else node.host.cutPower()
      this.clock.after(downMs, () => node.change === change && this.start(node), 'restart')
    }
  }

  /** Kills the processes of some nodes. No supervisor starts them again, even if they were down already. */
  keepDown(nodes: readonly ClusterNode[]): void {
    this.stop(nodes, true, 0)
    for (const node of nodes) node.change++
  }

  /** Causes a fault, which ends by itself. */
  cause(kind: Breakdown, fault: Fault): void {
    this.#simulation.note(`FAULT ${describeFault(fault)}`)
    this.#causes[kind](this.machines[fault.node - 1]!, fault)
  }

  readonly #causes: Record<Breakdown, (node: ClusterNode, fault: Fault) => void> = {
    kill: (node, { forMs }) => this.stop([node], true, forMs),
    'clean restart': (node, { forMs }) => void this.#restart(node, forMs),
    'power cut': (node, { forMs }) => this.#cutPowerAtChange(node, [node], forMs),
    'power cut of two': (node, { other, forMs }) =>
      this.#cutPowerAtChange(node, [node, this.machines[other - 1]!], forMs),
    'power cut of all': (node, { forMs }) => this.#cutPowerAtChange(node, this.all, forMs),
    'lost disk': (node, { forMs }) => {
      this.stop([node], true, forMs)
      node.host.loseDisk() // even if the node was down already
    },
    'lost directory': (node, { forMs }) => {
      this.stop([node], true, forMs)
      node.host.loseFolder(DIRECTORIES[0])
    },
    repair: (_, fault) => this.#makeMistake(fault),
    'removed partition': (_, fault) => this.#makeMistake(fault),
    'removed journal': (_, fault) => this.#makeMistake(fault),
    'old snapshot': (_, fault) => this.#makeMistake(fault),
    'truncated file': (_, fault) => this.#makeMistake(fault),
    'flipped bit': node => void this.flippedBits.flip(node, 'kept'),
    'flipped bit in any log': node => void this.flippedBits.flip(node),
    rollout: (_, fault) => {
      this.rollout = rollOut(this, fault).catch(error => this.#fail(error.message))
    },
    'foreign folder': (node, { forMs }) => {
      this.stop([node], true, forMs)
      this.foreign.intrude(node.id, this.#fail) // until the node starts again
    },
    // Most pauses and hanging writes must be longer than the time after which a silent node counts as lost.
    pause: (node, { forMs }) => this.#pause(node, forMs * 2),
    'slow disk': (node, { forMs }) => this.#slowDisk(node, forMs),
    'hanging disk': (node, { forMs }) => this.#hangDisk(node, forMs * 2),
    'full disk': (node, { forMs }) => void this.#fillDisk(node, forMs).catch(() => {}),
    'slow network': (node, { forMs }) => this.#slowNetwork(node, forMs),
    'delayed frames': (_, fault) => this.onStall(delayFrames(this.#simulation, this, fault)),
    'slow link': ({ id }, { forMs }) => {
      const others = this.#othersThan(id).map(nameOf)
      this.clock.after(forMs * 2, slowDown(this.#simulation, nameOf(id), others, NARROW_LINK).heal, 'heal')
    },
    cut: ({ id }, { other, forMs }) => this.#cut([[id, other]], forMs, false),
    'one-way cut': ({ id }, { other, forMs }) => this.#cut([[id, other]], forMs, true),
    isolation: ({ id }, { forMs }) => {
      const others = this.#othersThan(id)
      this.#cut(
        others.map(one => [id, one]),
        forMs,
        false,
      )
    },
    split: ({ id }, { forMs }) => {
      const apart = this.#othersThan(id).filter(() => this.#random.below(2) === 0)
      const pairs = this.machines.flatMap(one =>
        apart.includes(one.id) ? [] : apart.map(other => [one.id, other] as const),
      )
      this.#simulation.note(`the nodes ${apart} are apart from the others`)
      this.#cut(pairs, forMs * 2, false)
    },
    ambush: (_, fault) => void ambush(this, fault, this.#random),
    // The cleaner takes only closed segments. Nodes that join or return then get a log with gaps.
    'compaction of the metadata': () => {
      for (const node of this.all) node.host.clock.soon(() => rollMetadata(node))
    },
    'long absence': (node, { forMs }) => this.stop([node], true, forMs),
    'new address': (node, { forMs }) => {
      this.stop([node], true, forMs)
      node.peerPort++
    },
  }

  #othersThan(nodeId: number): number[] {
    return this.machines.map(({ id }) => id).filter(id => id !== nodeId)
  }

  #makeMistake(fault: Fault): void {
    const making = makeMistake(this, fault, DIRECTORIES, this.#simulation.random.fork('mistakes'))
    this.mistake = making.catch(error => this.#fail(`the operator has failed: ${error.stack}`))
  }

  /** Lets a broker hand over what it leads and stop by itself, and starts it again later. */
  async #restart(node: ClusterNode, downMs: number): Promise<void> {
    const { broker, change } = node
    if (!broker) return
    node.broker = undefined
    try {
      await broker.close()
    } catch (error) {
      // If the power fails in the meantime, the broker cannot stop cleanly.
      if (node.change === change) this.#fail(`node ${node.id} could not stop: ${(error as Error).stack}`)
    }
    if (node.change === change) this.stop([node], true, downMs)
  }

  /** Cuts the power of some nodes just before one of them changes a file of a random kind. */
  #cutPowerAtChange({ host }: ClusterNode, nodes: readonly ClusterNode[], downMs: number): void {
    const kind = FILES[this.#random.below(FILES.length)]!
    const cut = () => {
      timer.cancel()
      host.beforeChange = undefined
      this.stop(nodes, false, downMs)
    }
    const timer = this.clock.after(CUT_MS_MAX, cut, 'power cut')
    host.beforeChange = path => path.includes(kind) && cut()
  }

  #pause(node: ClusterNode, ms: number): void {
    const { clock } = node.host
    clock.pause()
    this.clock.after(ms, () => clock.resume(), 'resume')
  }

  #slowDisk({ host }: ClusterNode, ms: number): void {
    const wait = () =>
      new Promise<void>(resolve => host.clock.after(this.#random.below(SLOW_DISK_MS), resolve, 'slow disk'))
    const heal = host.disk.fail({ on: ['write', 'sync'], times: Infinity, wait })
    this.clock.after(ms, heal, 'heal')
  }

  #hangDisk({ host }: ClusterNode, ms: number): void {
    const healed = Promise.withResolvers<void>()
    const heal = host.disk.fail({ on: ['write', 'sync'], times: Infinity, wait: () => healed.promise })
    const end = () => {
      heal()
      healed.resolve()
    }
    this.clock.after(ms, end, 'heal')
  }

  /** Leaves a little room, which is used up at different moments. */
  async #fillDisk({ host }: ClusterNode, ms: number): Promise<void> {
    const { disk } = host
    const { availableBytes, totalBytes } = await disk.space('/')
    if (disk !== host.disk) return // the node was stopped
    disk.quotaBytes = totalBytes - availableBytes + this.#random.below(ROOM_BYTES)
    const heal = () => {
      host.disk.quotaBytes = Number.POSITIVE_INFINITY // the machine may have a new disk by now
    }
    this.clock.after(ms, heal, 'heal')
  }

  #slowNetwork({ host: { name } }: ClusterNode, ms: number): void {
    this.#simulation.slowHosts.set(name, SLOW_NETWORK_MS)
    this.clock.after(ms, () => this.#simulation.slowHosts.delete(name), 'heal')
  }

  #cut(pairs: readonly (readonly [number, number])[], ms: number, oneWay: boolean): void {
    const { network } = this.#simulation
    for (const [one, other] of pairs) {
      network.cut(nameOf(one), nameOf(other), { oneWay })
      this.clock.after(ms, () => network.heal(nameOf(one), nameOf(other)), 'heal')
    }
  }

  /** A broker may only end by itself if its disk is full, or if an operator has let its metadata grow old. */
  #ended(node: ClusterNode, error: Error): void {
    const isFull = /ENOSPC/.test(error.message)
    const isOutdated = /too old to be brought up to date/.test(error.message) && node.mayBeOutdated
    if (!isFull && !isOutdated) this.#fail(`node ${node.id} has ended: ${error.stack}`)
    this.#simulation.note(`node ${node.id} has ended: ${error.message}`)
    this.stop([node], true, RESTART_MS)
  }

  #loggerOf(node: ClusterNode, isPresent: () => boolean): Logger {
    const log = (fields: LogFields, text: string) => {
      if (!isPresent()) return
      this.#simulation.note(`node ${node.id}: ${text}`)
      const isFalseAlarm = /^(log-dir-rolled-back|journal-damaged)$/.test(`${fields.event}`) && !this.mistake
      if (isFalseAlarm || fields.event === 'replica-diverged') this.#fail(`node ${node.id}: ${text}`)
      if (/^the task \S+ failed because of a bug/.test(text)) this.#fail(`node ${node.id}: ${fields.stack}`)
      // An assertion that fails while a broker handles a message of another one closes the connection.
      if (/assert/i.test(`${fields.error ?? ''}${fields.stack ?? ''}`)) this.#fail(`node ${node.id}: ${text}`)
    }
    const limited = (_cause: string, fields: LogFields, text: string) => log(fields, text)
    return { level: 'info', debug: () => {}, info: log, warn: log, error: log, limited }
  }
}

/** Returns a thread whose tasks take time, so that other requests and records arrive meanwhile. */
function slowThread(clock: Clock, random: Random): Thread {
  return {
    run: (task, input) => pause(clock, random.below(TASK_MS_MAX), 'task').then(() => task.run(input)),
    close() {},
  }
}

function rollMetadata({ broker }: ClusterNode): void {
  const log = broker?.context.cluster.metadataLog.replica.log
  if (log?.isWritable) log.roll()
}

function settingsOf(nodeId: number, peerPort = PEER_PORT): Settings {
  return {
    'node.id': nodeId,
    'process.roles': 'broker,controller',
    listeners: `PLAINTEXT://${nameOf(nodeId)}:${CLIENT_PORT},CONTROLLER://${nameOf(nodeId)}:${peerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': FOUNDERS.map(id => `${id}@${nameOf(id)}:${PEER_PORT}`).join(','),
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'log.dirs': DIRECTORIES.join(),
    'loggerhead.cluster.secret': 'a secret of the simulation',
    'broker.rack': nameOf(1 + ((nodeId - 1) % RACKS)),
    'replica.selector.class': RACK_AWARE_SELECTOR,
    'loggerhead.http.enable': 'false',
    'loggerhead.kv.listeners': `http://${nameOf(nodeId)}:${STORE_PORT}`,
    'loggerhead.schemas.listeners': `http://${nameOf(nodeId)}:${REGISTRY_PORT}`,
    'loggerhead.events.listeners': `http://${nameOf(nodeId)}:${BUS_PORT}`,
    'loggerhead.s3.listeners': `http://${nameOf(nodeId)}:${S3_PORT}`,
    'default.replication.factor': 3,
    'min.insync.replicas': 2,
    'offsets.topic.replication.factor': 3,
    'offsets.topic.num.partitions': 2,
    'group.initial.rebalance.delay.ms': 0,
  }
}
