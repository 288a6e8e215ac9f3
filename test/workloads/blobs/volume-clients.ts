/**
 * Two machines that compete for a volume, and an operator who takes snapshots, rolls back and releases.
 *
 * - Each block is a linearizable register. A snapshot counts as a read, and a rollback as a write.
 * - After a newer connection or another holder has written, no write of an older connection takes effect.
 * - A write is refused only if somebody else has tried to change the volume.
 * - A snapshot never changes.
 */
import { VOLUME_BLOCK_BYTES } from '../../../src/services/volumes/state/header.ts'
import { findMisfitIn } from '../../support/checkers/linearizability.ts'
import { NbdClient } from '../../support/clients/nbd-client.ts'
import type { BlobEnvironment, RestoreCheck } from '../environment.ts'
import { BlobClients, NO_ANSWER } from './blob-clients.ts'

/** A value fills half a block, so that some writes need a merge. The value 0 means zeros. */
const HALF_BYTES = VOLUME_BLOCK_BYTES / 2
/** A connection has one request at a time in each lane. A lane is longer than a command. */
const LANES = 3
const LANE_HALVES = 40
const HALVES = LANES * LANE_HALVES

type Halves = readonly number[]
type Volume = Awaited<ReturnType<BlobEnvironment['volume']>>

interface Connection {
  readonly holder: number
  readonly client: NbdClient
  readonly calledAt: number
  readonly openedAt: number
}

/** A request for the halves from `first` on. A snapshot counts as a read, and a rollback as a write. */
interface Request {
  readonly calledAt: number
  answeredAt: number
  readonly first: number
  readonly seen?: Halves
  readonly written?: Halves
  /** Whether it may have had no effect. */
  isUncertain?: boolean
  readonly connection?: Connection
}

export class VolumeClients extends BlobClients {
  readonly counts = { written: 0, read: 0, repeated: 0, fenced: 0, readOnly: 0, snapshots: 0, rollbacks: 0 }
  readonly #history: Request[] = []
  /** The snapshots that were taken, with their values as soon as somebody has read them. */
  readonly #snapshots = new Map<string, { calledAt: number; answeredAt: number; seen?: Halves }>()
  #values = 0

  start(): Promise<void> {
    const shape = { size: HALVES * HALF_BYTES }
    return this.insist(() => this.stage.create('volumes', this.name, shape, this.anyBroker()))
  }

  protected play() {
    return [this.#hold(1), this.#hold(2), this.#operate()]
  }

  async check(): Promise<void> {
    for (let count = 0; count < 5; count++) {
      const calledAt = this.now
      const seen = await this.insist(() => this.#readAll(this.name))
      this.#history.push({ calledAt, answeredAt: this.now, first: 0, seen })
    }
    const { snapshots } = await this.insist(async () => (await this.#reach()).write('describe', {}))
    for (const { name } of snapshots) await this.insist(() => this.#checkSnapshot(name))
    this.#judge()
  }

  /** The restored blocks count as a read that took as long as the backup. */
  atBackup(): RestoreCheck {
    return async backup => {
      this.#history.push({ ...backup, first: 0, seen: await this.insist(() => this.#readAll(this.name)) })
      this.#judge()
    }
  }

  clear(): Promise<void> {
    return this.insist(async () => {
      const volume = await this.#reach()
      for (const { name } of (await volume.write('describe', {})).snapshots)
        await volume.write('deleteSnapshot', { name })
      await volume.write('release', { isForced: true })
      await volume.write('release', {})
      // The volume remembers each holder that has left without a goodbye.
      for (const number of [1, 2])
        await (await NbdClient.open(...this.route('volumes', 3), `${this.name}/host-${number}`)).disconnect()
      const client = await NbdClient.open(...this.route('volumes', 3), `${this.name}/last`)
      await client.trim(0, client.size).finally(() => client.disconnect())
    })
  }

  #reach(): Promise<Volume> {
    return this.stage.volume(this.name, this.anyBroker())
  }

  /** Connects again and again. Like Linux, a holder repeats the writes that have got no answer. */
  async #hold(holder: number): Promise<void> {
    const { random } = this.stage
    const unanswered: (Pick<Request, 'first' | 'written'> | undefined)[] = []
    const lingering = []
    while (this.isRunning) {
      await this.rest(300)
      const calledAt = this.now
      const client = await this.#open(holder, `${this.name}/host-${holder}`).catch(() => undefined)
      if (!client) continue
      const connection = { holder, client, calledAt, openedAt: this.now }
      const patienceMs = this.pick([6, 300, 2_000, 20_000])
      const use = async (requests: number, lane: number, open = unanswered) => {
        for (; requests > 0 && this.isRunning && !client.isClosed; requests--, await this.rest(150))
          if (!(await this.#request(connection, lane, open, patienceMs))) return
      }
      if (client.isReadOnly) this.counts.readOnly++
      const requests = client.isReadOnly ? 1 : random.below(16)
      await Promise.all(Array.from({ length: LANES }, (_, lane) => use(requests, lane)))
      const end = client.isReadOnly ? 'drop' : this.pick(['goodbye', 'goodbye', 'goodbye', 'drop', 'linger'])
      if (end === 'goodbye') await this.within(patienceMs, client.disconnect()).catch(() => {})
      // Another program on the machine goes on, unless a request of it could still be under way.
      if (end === 'linger' && !unanswered[0]) lingering.push(use(20, 0, []).then(() => client.destroy()))
      else client.destroy()
      while (end === 'drop' && !client.isReadOnly && this.isRunning && random.below(2) === 0)
        await this.pause(8_000)
    }
    await Promise.all(lingering)
  }

  /** Sends a request in a lane, and returns whether it has succeeded. */
  async #request(
    connection: Connection,
    lane: number,
    unanswered: (Pick<Request, 'first' | 'written'> | undefined)[],
    patienceMs: number,
  ): Promise<boolean> {
    const { client } = connection
    const { random, fail } = this.stage
    const skipped = random.below(this.pick([4, LANE_HALVES]))
    const length = 1 + random.below(Math.min(LANE_HALVES - skipped, this.pick([3, 99, 99])))
    const fresh = Array(length).fill(random.below(5) === 0 ? 0 : ++this.#values)
    const repeated = client.isReadOnly ? undefined : unanswered[lane]
    const { first, written } = repeated ?? { first: lane * LANE_HALVES + skipped, written: fresh }
    const [offset, calledAt] = [first * HALF_BYTES, this.now]
    const request = {
      calledAt,
      answeredAt: Infinity,
      first,
      written: written!,
      isUncertain: true,
      connection,
    }
    try {
      if (!repeated && (client.isReadOnly || random.below(3) === 0)) {
        const seen = this.#decode(await this.within(patienceMs, client.read(offset, length * HALF_BYTES)))
        this.#history.push({ calledAt, answeredAt: this.now, first, seen })
        return ++this.counts.read > 0
      }
      this.counts.repeated += repeated ? 1 : 0
      this.#history.push(request)
      unanswered[lane] = request
      const data = Buffer.alloc(
        written!.length * HALF_BYTES,
        Buffer.from(Uint32Array.of(written![0]!).buffer),
      )
      await this.within(
        patienceMs,
        written![0] ? client.write(offset, data) : client.writeZeroes(offset, data.length),
      )
      request.isUncertain = false
      this.counts.written++
    } catch (error) {
      const { code } = error as { code: string }
      if (code === NO_ANSWER || code === 'CLOSED') return false
      if (code === 'EPERM' && this.#hasRival(connection)) this.counts.fenced++
      else if (!this.explains(code)) fail(`host-${connection.holder} has got ${error}`)
    }
    request.answeredAt = this.now
    unanswered[lane] = undefined
    return !request.isUncertain
  }

  async #operate(): Promise<void> {
    for (let count = 0; this.isRunning; count++, await this.rest(500)) {
      const [name, calledAt] = [this.pick([...this.#snapshots.keys()].slice(-4)), this.now]
      const snapshot = async (volume: Volume) => {
        await volume.write('snapshot', { name: `s${count}` })
        this.#snapshots.set(`s${count}`, { calledAt, answeredAt: this.now })
        await this.#checkSnapshot(`s${count}`)
      }
      const rollback = async (volume: Volume) => {
        const written = this.#snapshots.get(name)?.seen
        if (!written) return
        if (this.stage.random.below(2) === 0) await evict(volume)
        await this.#change(written, () => volume.write('rollback', { name }))
        this.counts.rollbacks++
      }
      const evict = (volume: Volume) => this.#change([], () => volume.write('release', { isForced: true }))
      const release = (volume: Volume) => volume.write('release', {})
      const remove = (volume: Volume) => volume.write('deleteSnapshot', { name })
      const check = () => this.#checkSnapshot(name)
      const step = this.pick<(volume: Volume) => unknown>([
        snapshot,
        snapshot,
        rollback,
        release,
        release,
        remove,
        check,
      ])
      await this.within(3_000, this.#reach().then(step)).catch(() => {})
    }
  }

  /** Notes a command of the operator after which no open connection may write. */
  async #change(written: Halves, command: () => Promise<unknown>): Promise<void> {
    const request = { calledAt: this.now, answeredAt: Infinity, first: 0, written, isUncertain: true }
    this.#history.push(request)
    await command().catch(error => {
      if (error.name === 'Refusal') this.#history.splice(this.#history.indexOf(request), 1)
      throw error
    })
    Object.assign(request, { answeredAt: this.now, isUncertain: false })
  }

  async #checkSnapshot(name: string): Promise<void> {
    const [seen, snapshot] = [await this.#readAll(`${this.name}@${name}`), this.#snapshots.get(name)]
    if (!snapshot) return
    if (!snapshot.seen) this.#history.push({ ...snapshot, first: 0, seen })
    snapshot.seen ??= seen
    if (`${seen}` !== `${snapshot.seen}`) this.stage.fail(`${name} had ${snapshot.seen}, and has ${seen}`)
    this.counts.snapshots++
  }

  async #readAll(name: string): Promise<Halves> {
    const client = await this.#open(3, name)
    return this.#decode(await this.within(5_000, client.read(0, client.size)).finally(() => client.destroy()))
  }

  async #open(machine: number, name: string): Promise<NbdClient> {
    const opening = NbdClient.open(...this.route('volumes', machine), name)
    return this.within(2_000, opening).catch(error => {
      opening.then(
        client => client.destroy(),
        () => {},
      )
      throw error
    })
  }

  #decode(bytes: Buffer): Halves {
    return Array.from({ length: bytes.length / HALF_BYTES }, (_, at) => {
      const half = bytes.subarray(at * HALF_BYTES, (at + 1) * HALF_BYTES)
      if (!half.subarray(4).equals(half.subarray(0, -4))) this.stage.fail('nobody has written these bytes')
      return half.readUInt32LE()
    })
  }

  /** Returns whether anybody else has tried to change the volume since a connection was opened. */
  #hasRival(own: Connection): boolean {
    const isOlder = (other?: Connection) => other?.holder === own.holder && other.openedAt <= own.openedAt
    return this.#history.some(one => one.written && !isOlder(one.connection) && one.answeredAt > own.calledAt)
  }

  /** Returns when somebody else has written. No write of the connection may take effect after that. */
  #fencedAt(own: Connection): number {
    const isRival = (other?: Connection) => other?.holder !== own.holder || other.openedAt > own.openedAt
    const changes = this.#history.filter(
      one => one.written && !one.isUncertain && one.calledAt > own.openedAt && isRival(one.connection),
    )
    return Math.min(...changes.map(({ answeredAt }) => answeredAt))
  }

  /** Checks that each block is a linearizable register, in which no write takes effect after its fence. */
  #judge(): void {
    const history = this.#history.flatMap(({ connection, ...request }) => {
      const fencedAt = connection ? this.#fencedAt(connection) : Infinity
      if (request.calledAt <= fencedAt)
        return { ...request, answeredAt: Math.min(request.answeredAt, fencedAt) }
      if (!request.isUncertain) this.stage.fail(`a fenced connection has written at ${request.calledAt}`)
      return []
    })
    for (let half = 0; half < HALVES; half += 2) {
      const partOf = (first: number, all: Halves = []) => [all[half - first], all[half + 1 - first]]
      const requests = history
        .map(({ first, seen, written, ...rest }) => ({
          ...rest,
          seen: partOf(first, seen),
          written: partOf(first, written),
        }))
        .filter(({ seen, written }) => [...seen, ...written].some(value => value !== undefined))
      const after = (block: Halves, { seen, written, isUncertain }: (typeof requests)[number]) => {
        if (seen.some((value, at) => value !== undefined && value !== block[at])) return []
        return [block.map((value, at) => written[at] ?? value), ...(isUncertain ? [block] : [])]
      }
      const misfit = findMisfitIn({ first: [0, 0], after }, requests)
      if (misfit) this.stage.fail(`no order explains ${JSON.stringify(misfit)} in block ${half / 2}`)
    }
  }
}
