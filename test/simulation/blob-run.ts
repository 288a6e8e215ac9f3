/**
 * Runs the clients of a bucket, a volume or a file system in a simulated cluster, and looks into the brokers:
 * indexes get lost, all replicas must agree, and deleted data must be gone for good.
 */
import { pause } from '../../src/base/clock.ts'
import type { BlobMachine } from '../../src/blob-log/blob-log.ts'
import { KafkaError } from '../../src/protocol/errors.ts'
import type { FileSystemMachine } from '../../src/services/files/state/machine.ts'
import { PENDING_MS } from '../../src/services/objects/state/blobs.ts'
import type { VolumeMachine } from '../../src/services/volumes/state/machine.ts'
import { EVERYBODY, NBD_PORT, NFS_PORT } from '../support/fixtures/export-fixture.ts'
import { FileClients } from '../workloads/blobs/file-clients.ts'
import { ObjectClients } from '../workloads/blobs/object-clients.ts'
import { VolumeClients } from '../workloads/blobs/volume-clients.ts'
import type { BlobEnvironment, BlobKind, RestoreCheck } from '../workloads/environment.ts'
import { BlobWatch, COLLECT_MS } from './blob-watch.ts'
import { type ClusterNodes, s3AddressOf } from './cluster-nodes.ts'
import { FAULTS_MS } from './fault-plan.ts'
import type { Scene, Workload } from './workload.ts'

export const EXPORT_SETTINGS = {
  'loggerhead.volumes.listeners': `nbd://0.0.0.0:${NBD_PORT}`,
  'loggerhead.files.listeners': `nfs://0.0.0.0:${NFS_PORT}`,
}
/** After this time, a file system has stored no answer any more. */
const ANSWERS_MS = 6 * 60_000
/** Half the silence after which a node counts as lost. */
const SHORT_SKIP_MS = 500

/** The clients of an export work for longer than the faults and a lease last. */
const KINDS = {
  objects: { Clients: ObjectClients, prefix: '__bucket.', name: 'things', runMs: 2 * FAULTS_MS },
  volumes: { Clients: VolumeClients, prefix: '__volume.', name: 'x', runMs: 2.5 * FAULTS_MS },
  files: { Clients: FileClients, prefix: '__files.', name: 'x', runMs: 2.5 * FAULTS_MS },
}

export class BlobRun implements Workload {
  readonly moved: Record<string, number>
  readonly leavesProducer: boolean
  readonly #kind: BlobKind
  readonly #fixture: Scene
  readonly #clients: ObjectClients | VolumeClients | FileClients
  readonly #watch: BlobWatch
  #endsAt = 0

  constructor(kind: BlobKind, fixture: Scene) {
    const { Clients, prefix, name } = KINDS[kind]
    this.moved = { [prefix + name]: 1 }
    this.leavesProducer = kind === 'objects'
    this.#kind = kind
    this.#fixture = fixture
    this.#clients = new Clients(stageOf(fixture), name)
    this.#watch = new BlobWatch(fixture, prefix + name)
  }

  get counts() {
    return this.#clients.counts
  }

  start(): Promise<void> {
    return this.#clients.start()
  }

  run(): Promise<void> {
    const { clock, random, pace } = this.#fixture
    this.#endsAt = clock.mono() + KINDS[this.#kind].runMs
    if (random.below(2 * pace) === 0)
      void pause(clock, random.below(FAULTS_MS)).then(() => this.#watch.loseIndex())
    return this.#clients.run(() => clock.mono() < this.#endsAt)
  }

  /** The other workloads of the run would only wait. */
  stop(): void {
    if (this.#fixture.pace > 1) this.#endsAt = 0
  }

  atBackup(): RestoreCheck {
    return this.#clients.atBackup()
  }

  /** Checks the history. Then deletes everything, and checks that it is gone for good. */
  async finish(): Promise<void> {
    const { random, pace, fail } = this.#fixture
    const clients = this.#clients
    await clients.check()
    if (clients instanceof ObjectClients) {
      await this.#watch.requireNone('e')
      const fault = await clients.findWrongEvent()
      if (fault) fail(fault)
    } else {
      await this.#watch.requireNone('')
      await clients.clear()
    }
    // The rest takes several restarts, so most runs with every workload leave it out.
    if (pace > 1 && random.below(2 * pace) > 0) return
    if (clients instanceof ObjectClients) return this.#finishObjects(clients)
    if (clients instanceof FileClients) return this.#finishFiles()
    await this.#watch.requireEmpty('^h')
  }

  async #finishObjects(clients: ObjectClients): Promise<void> {
    const { simulation } = this.#fixture
    const untilEventsAreOut = () => this.#watch.requireNone('e')
    this.#watch.loseIndex()
    await untilEventsAreOut()
    await clients.clear()
    await untilEventsAreOut()
    simulation.schedule.skip(PENDING_MS * 1.1)
    await this.#watch.requireEmpty('^s')
  }

  async #finishFiles(): Promise<void> {
    const { simulation, nodes, clock, random, until } = this.#fixture
    await this.#watch.requireNone('dgnl')
    const findContents = async () => {
      const logs = await logsOn<FileSystemMachine>(nodes, nodes.all[0]!.id, 'files')
      const { bytes, inodes } = await (await logs.find(KINDS.files.name))!.read('describe', {})
      return bytes > 0 || inodes > 1 ? `the file system has ${bytes} bytes and ${inodes} inodes` : undefined
    }
    await until(COLLECT_MS, () => findContents().catch(String))
    for (let count = 0; count < 10 && (await this.#watch.findRecord('r')); count++) {
      simulation.schedule.skip(ANSWERS_MS)
      await pause(clock, random.below(10_000))
    }
    // A long skip may begin a new term, in which the answers start to age again. Short ones keep the leader.
    for (let round = 0; round < 2 && (await this.#watch.findRecord('r')); round++)
      for (let ms = 0; ms < ANSWERS_MS; ms += SHORT_SKIP_MS) {
        simulation.schedule.skip(SHORT_SKIP_MS)
        await pause(clock, SHORT_SKIP_MS / 10)
      }
    await this.#watch.requireEmpty('^hiu')
  }
}

function stageOf(fixture: Scene): BlobEnvironment {
  const { simulation, nodes, faults } = fixture
  return {
    ...fixture,
    brokers: () => nodes.all.map(({ id }) => id),
    route(kind, machine, broker) {
      const s3 = s3AddressOf(broker)
      if (kind === 'objects') return [simulation.network.host('127.0.0.1'), s3]
      const port = kind === 'volumes' ? NBD_PORT : NFS_PORT
      return [simulation.network.host(`10.0.0.${machine}`), { host: s3.host, port }]
    },
    async create(kind, name, shape, broker) {
      const logs = await logsOn(nodes, broker, kind)
      const log = (await logs.find(name)) ?? (await logs.create(name))
      await log.write('initialize', { rules: EVERYBODY, ...shape } as never).catch(error => {
        if (error.code !== 'AlreadyExists') throw error
      })
    },
    volume: async (name, broker) =>
      (await (await logsOn<VolumeMachine>(nodes, broker, 'volumes')).find(name))!,
    hasFault: cause => faults.some(({ kind }) => kind.startsWith(cause)),
  }
}

async function logsOn<Machine extends BlobMachine>(nodes: ClusterNodes, broker: number, service: string) {
  const node = nodes.machines.find(({ id }) => id === broker)!
  if (!node.broker) throw new KafkaError('BROKER_NOT_AVAILABLE')
  return node.blobLogs<Machine>(service)
}
