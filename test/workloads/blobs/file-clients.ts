/**
 * Machines that have mounted a file system. Each one repeats a call on any broker until it has an answer, and
 * compares its own directory with a model. All of them rename one shared file.
 *
 * - Each answer is that of the model, in which every call runs once. No old bytes return after a truncation.
 * - The shared entry always has one name, and at most one of the calls that rename it succeeds.
 * - `mtime` grows with each change, and only then. A handle is stale exactly if its file is deleted.
 */
import {
  type ArgsOf,
  NfsClient,
  NfsError,
  type ProcedureName,
  type ResultOf,
} from '../../support/clients/nfs-client.ts'
import type { RestoreCheck } from '../environment.ts'
import { BlobClients } from './blob-clients.ts'

const MACHINES = 3
const NAMES = ['a', 'b', 'c']
const WRITE_SIZES = [7, 5_000, 32_768, 100_000, 262_144]
/** After a write at this offset, a truncation needs a sweep. */
const FAR = 2_200_000
const READ_BYTES = 1 << 20

type Attributes = ResultOf<'GETATTR'>

interface File {
  readonly handle: Buffer
  bytes: Buffer
  changedAt: bigint
  /** Whether it has changed since that time was seen. The answer to a repeated call has no times. */
  isChanged: boolean
}

interface Machine {
  readonly id: number
  directory: Buffer
  readonly files: Map<string, File>
  client?: NfsClient | undefined
  /** Each of them sends an earlier call again, as a broker does that has held it. */
  readonly replays: (() => Promise<unknown>)[]
}

export class FileClients extends BlobClients {
  readonly counts = { written: 0, read: 0, repeated: 0, replayed: 0, refused: 0, stale: 0, renamed: 0 }
  readonly #machines: Machine[] = []
  readonly #connections: NfsClient[] = []
  /** The name that the shared file has got in place of each earlier one. */
  readonly #renamed = new Map<string, string>()
  #root: Buffer = Buffer.alloc(0)
  #shared: Buffer = Buffer.alloc(0)
  #xid = 0

  async start(): Promise<void> {
    await this.insist(() => this.stage.create('files', this.name, {}, this.anyBroker()))
    for (let id = 1; id <= MACHINES; id++)
      this.#machines.push({ id, directory: this.#root, files: new Map(), replays: [] })
    const first = this.#machines[0]!
    const make = async (name: string) =>
      (await this.#call(first, 'MKDIR', { handle: this.#root, name, changes: {} }))!.handle!
    this.#root = (await this.#call(first, 'MNT', { path: `/${this.name}` }))!.handle
    this.#shared = await make('shared')
    await this.#call(first, 'MKDIR', { handle: this.#shared, name: 'first', changes: {} })
    for (const machine of this.#machines) machine.directory = await make(`${machine.id}`)
  }

  protected play() {
    return this.#machines.map(async machine => {
      for (; this.isRunning; await this.rest(200)) await this.#operate(machine, this.pick(NAMES))
    })
  }

  async check(): Promise<void> {
    for (const machine of this.#machines)
      for (const file of machine.files.values())
        for (let at = 0; at <= file.bytes.length; at += READ_BYTES) await this.#read(machine, file, at)
  }

  /** The old handles must work, and the shared file must not have a name that it had lost before. */
  atBackup(): RestoreCheck {
    const lost = [...this.#renamed.keys()]
    return async () => {
      const name = await this.#findShared(this.#machines[0]!)
      if (lost.includes(name)) this.stage.fail(`the backup has the old name ${name}`)
    }
  }

  async clear(): Promise<void> {
    const first = this.#machines[0]!
    let name = 'first'
    for (let count = this.#renamed.size; count > 0; count--) name = this.#renamed.get(name)!
    await this.#call(first, 'RMDIR', { handle: this.#shared, name })
    await this.#call(first, 'RMDIR', { handle: this.#root, name: 'shared' })
    for (const machine of this.#machines) {
      for (const name of machine.files.keys())
        await this.#call(machine, 'REMOVE', { handle: machine.directory, name })
      await this.#call(machine, 'RMDIR', { handle: this.#root, name: `${machine.id}` })
    }
    for (const client of this.#connections) client.close()
  }

  async #operate(machine: Machine, name: string): Promise<unknown> {
    const { random } = this.stage
    const { files, directory: handle, replays } = machine
    const file = files.get(name)
    const kind = this.pick(
      'write write write read read resize resize create remove rename share replay'.split(' '),
    )
    if (kind === 'share') return this.#share(machine)
    if (kind === 'replay') return this.pick(replays.slice(-20))?.()
    if (kind === 'remove' || kind === 'rename') return this.#unlink(machine, name, kind === 'rename')
    if (kind === 'create' || !file) {
      const how = { kind: 'guarded', changes: {} } as const
      const made = await this.#call(machine, 'CREATE', { handle, name, how }, file && 'EXIST')
      return (
        made &&
        files.set(name, { handle: made.handle!, bytes: Buffer.alloc(0), changedAt: 0n, isChanged: true })
      )
    }
    const offset = this.pick([0, 0, 0, FAR]) + random.below(this.pick([1, 100_000]))
    if (kind === 'read') return this.#read(machine, file, offset)
    if (kind === 'resize') {
      const done = await this.#call(machine, 'SETATTR', {
        handle: file.handle,
        changes: { size: offset },
      })
      if (done) file.bytes = Buffer.concat([file.bytes], offset)
      return done && this.#observe(file, done.file.after, true)
    }
    const data = Buffer.alloc(this.pick(WRITE_SIZES), random.bytes(7))
    const write = { handle: file.handle, offset, count: data.length, stability: 'UNSTABLE', data } as const
    const done = await this.#call(machine, 'WRITE', write)
    if (!done) return
    file.bytes = Buffer.concat([file.bytes], Math.max(file.bytes.length, offset + data.length))
    file.bytes.set(data, offset)
    this.counts.written++
    return this.#observe(file, done.file.after, true)
  }

  /** Removes or renames a file. The handle of one that is gone must be stale. */
  async #unlink(machine: Machine, name: string, isRename: boolean): Promise<void> {
    const { files, directory: handle } = machine
    const to = { handle, name: this.pick(NAMES.filter(other => other !== name)) }
    const [file, gone] = [files.get(name), files.get(isRename ? to.name : name)]
    const refusal = file ? undefined : 'NOENT'
    if (!(await this.#call(machine, isRename ? 'RENAME' : 'REMOVE', { handle, name, to }, refusal))) return
    files.delete(name)
    if (isRename) files.set(to.name, file!)
    if (gone)
      await this.#call(machine, 'GETATTR', { handle: gone.handle }, 'STALE').then(() => this.counts.stale++)
  }

  /** Returns the name of the one shared file. */
  async #findShared(machine: Machine): Promise<string> {
    const listing = await this.#call(machine, 'READDIR', {
      handle: this.#shared,
      cookie: 0,
      verifier: Buffer.alloc(8),
      maxCount: 8_192,
    })
    const [name, ...more] = listing!.entries.map(one => one.name).filter(one => one[0] !== '.')
    if (!name || more.length > 0) this.stage.fail(`the shared file has the names ${[name, ...more]}`)
    return name!
  }

  /** Tries to be the first that renames the shared file. */
  async #share(machine: Machine): Promise<void> {
    const [handle, name] = [this.#shared, await this.#findShared(machine)]
    const to = { handle, name: `${this.#xid}-${machine.id}` }
    await this.pause(500)
    if (!(await this.#call(machine, 'RENAME', { handle, name, to }, 'OK NOENT'))) return
    if (this.#renamed.has(name)) this.stage.fail(`${name} was renamed twice`)
    this.counts.renamed = this.#renamed.set(name, to.name).size
  }

  async #read(machine: Machine, file: File, offset: number): Promise<void> {
    const found = await this.#call(machine, 'READ', { handle: file.handle, offset, count: READ_BYTES })
    if (!found) return
    if (!found.data.equals(file.bytes.subarray(offset, offset + READ_BYTES)))
      this.stage.fail(`machine ${machine.id} has read other bytes at ${offset} than it has written`)
    this.counts.read++
    this.#observe(file, found.attributes, false)
  }

  /** Checks the size, and that the time grows with a change, and only then. */
  #observe(file: File, attributes: Attributes | undefined, isChange: boolean): void {
    file.isChanged ||= isChange
    if (!attributes) return
    const { size, mtime } = attributes
    const changedAt = BigInt(mtime[0]) * 1_000_000_000n + BigInt(mtime[1])
    if (size !== file.bytes.length)
      this.stage.fail(`a file has ${size} bytes instead of ${file.bytes.length}`)
    if (file.isChanged ? changedAt <= file.changedAt : changedAt !== file.changedAt)
      this.stage.fail(`the time of a file has gone from ${file.changedAt} to ${changedAt}`)
    Object.assign(file, { changedAt, isChanged: false })
  }

  /** Returns the result of a call, or undefined for an error that is expected or that a fault explains. */
  async #call<Name extends ProcedureName>(machine: Machine, name: Name, args: ArgsOf<Name>, expected = 'OK') {
    const xid = ++this.#xid
    const send = () => this.#send(machine, client => client.call(name, args, { xid }))
    const statusOf = (outcome: unknown) => (outcome instanceof NfsError ? outcome.status : 'OK')
    const outcome = await send()
    const status = statusOf(outcome)
    if (!expected.includes(status) && !this.explains(status))
      this.stage.fail(`${name} ${xid} of machine ${machine.id} has got ${status} instead of ${expected}`)
    if (!/^(READ|GET|MNT)/.test(name))
      machine.replays.push(async () => {
        const again = statusOf(await send())
        if (again !== status) this.stage.fail(`${name} ${xid} has got ${status}, and then ${again}`)
        this.counts.replayed++
      })
    if (!(outcome instanceof NfsError)) return outcome
    this.counts.refused++
    return undefined
  }

  /** Repeats a call until it has an answer. An old connection stays open, so its broker goes on. */
  async #send<T>(machine: Machine, call: (client: NfsClient) => Promise<T>): Promise<T | NfsError> {
    if (this.stage.random.below(10) === 0) machine.client = undefined
    for (; ; machine.client = undefined, this.counts.repeated++, await this.pause(50)) {
      const connect = async () => {
        const client = await NfsClient.connect(...this.route('files', machine.id))
        return this.#connections[this.#connections.push(client) - 1]!
      }
      try {
        machine.client ??= await this.within(1_000, connect())
        return await this.within(this.pick([3, 100, 1_000, 5_000]), call(machine.client))
      } catch (error) {
        if (error instanceof NfsError) return error
      }
    }
  }
}
