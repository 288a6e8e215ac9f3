/** A file system in memory, whose calls get their caller and their id. */
import { ipPrefixOf } from '../../../src/base/ip-address.ts'
import { type FileSystemMachine, fileSystemMachine } from '../../../src/services/files/state/machine.ts'
import {
  type FileCaller,
  type FileCommandResult,
  FileType,
  type NewFileAttributes,
} from '../../../src/services/files/state/model.ts'
import { MemoryBlobLog } from './memory-blob-log.ts'

type Commands = FileSystemMachine['commands']
type Queries = FileSystemMachine['queries']
type Input<Procedure extends (...all: never[]) => unknown> = Omit<Parameters<Procedure>[1], 'caller' | 'call'>
type Success<Name extends keyof Queries> = Extract<Awaited<ReturnType<Queries[Name]>>, { status: 'OK' }>

export class MemoryFileSystem extends MemoryBlobLog<FileSystemMachine> {
  caller: FileCaller = { address: ipPrefixOf('10.0.0.1')!, uid: 0, gid: 0, groups: [] }
  /** Sends the last call of `send` again. */
  repeat!: () => Promise<FileCommandResult>
  #calls = 0

  static async create(options: Partial<Input<Commands['initialize']>> = {}) {
    const files = new MemoryFileSystem(fileSystemMachine)
    await files.write('initialize', { rules: [{ range: '10.0.0.0/8', trustsRoot: true }], ...options })
    return files
  }

  as(uid: number, gid = uid, groups: number[] = []): this {
    this.caller = { ...this.caller, uid, gid, groups }
    return this
  }

  send<Name extends keyof Commands>(name: Name, input: Input<Commands[Name]>): Promise<FileCommandResult> {
    const whole = { ...input, caller: this.caller, call: `call ${this.#calls++}` }
    this.repeat = () => this.write(name, whole as never) as Promise<FileCommandResult>
    return this.repeat()
  }

  /** Returns the output of a query. It throws an error whose `code` is any status but OK. */
  async ask<Name extends keyof Queries>(name: Name, input: Input<Queries[Name]>): Promise<Success<Name>> {
    const output = (await this.read(name, { ...input, caller: this.caller } as never)) as Success<Name>
    return succeeded(output)
  }

  /** Creates a file, or a directory if the name ends with a slash. Returns its inode. */
  async add(directory: number, name: string, attributes: NewFileAttributes = {}): Promise<number> {
    const type = name.endsWith('/') ? FileType.DIRECTORY : FileType.FILE
    return succeeded(await this.send('create', { directory, name: name.replace('/', ''), type, attributes }))
      .inode!
  }

  /** Writes one byte into each of the first blocks of 32 KiB. */
  async scatter(inode: number, blocks: number): Promise<void> {
    for (let block = 0; block < blocks; block++)
      succeeded(await this.send('write', { inode, offset: block << 15, data: Buffer.of(1) }))
  }

  async sweepAll(): Promise<void> {
    while (!(await this.write('sweep', {})).isDone);
  }

  /** Returns the first letters of all keys, but for those of answers. */
  get letters(): string {
    return this.keys.map(key => (key[0] === 'r' ? '' : key[0])).join('')
  }
}

export function succeeded<Output>(output: Output): Output {
  const { status } = output as { status: string }
  if (status !== 'OK') throw Object.assign(new Error(status), { code: status })
  return output
}
