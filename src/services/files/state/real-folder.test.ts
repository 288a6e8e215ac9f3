/**
 * Makes the same random calls on a file system and on a folder of Linux, and compares errors and contents.
 * Root also takes the ids of other users, so that the kernel judges the permissions.
 *
 * @module-tag system
 */
import * as fs from 'node:fs'
import { expect, test } from 'vitest'
import { MemoryFileSystem, succeeded } from '../../../../test/support/fakes/memory-file-system.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { temporaryFolder } from '../../../../test/support/fixtures/live-broker.ts'
import { byEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../../test/support/harness/seeds.ts'
import { pick } from '../../../base/random.ts'
import {
  FILE_BLOCK_BYTES,
  type FileCommandResult,
  FileType,
  type NewFileAttributes,
  type PosixUser,
  ROOT_INODE,
} from './model.ts'

const SELF: PosixUser = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0, groups: [] }
const OTHERS: PosixUser[] = [
  { uid: 1, gid: 1, groups: [2] },
  { uid: 2, gid: 2, groups: [] },
]
const IS_ROOT = SELF.uid === 0
/** Kernels differ in what they do to the set-group-id bit of a file that its group cannot run. */
const MODES = IS_ROOT ? [0o777, 0o777, 0o1777, 0o2777, 0o6777, 0o4775, 0o770, 0o755, 0o577, 0o666] : [0o755]

const FREQUENT = ['create', 'mkdir', 'write', 'truncate', 'chmod', 'rename']
const VERBS = [...FREQUENT, ...FREQUENT, 'unlink', 'rmdir', 'scatter', 'chown', 'link']

/** One call, for the kernel and for the file system. */
type Step = [real: () => unknown, ours: () => Promise<unknown>]

/** Does what the client of a kernel does: it resolves paths, and asks for ACCESS before it opens a file. */
class Client {
  readonly files: MemoryFileSystem
  readonly sent: { repeat: () => Promise<FileCommandResult>; answer: FileCommandResult }[] = []

  constructor(files: MemoryFileSystem) {
    this.files = files
  }

  readonly send: MemoryFileSystem['send'] = async (name, input) => {
    let answer = await this.files.send(name, input)
    while (answer.status === 'SWEEPING') answer = await this.files.repeat()
    this.sent.push({ repeat: this.files.repeat, answer })
    return succeeded(answer)
  }

  async find(path: string): Promise<number> {
    let directory = ROOT_INODE
    for (const name of path.split('/'))
      directory = (await this.files.ask('lookup', { directory, name })).attributes.inode
    return directory
  }

  async place(path: string) {
    return { directory: await this.find(path.replace(/[^/]*$/, '.')), name: path.split('/').at(-1)! }
  }

  async open(path: string): Promise<number> {
    const { access, attributes } = await this.files.ask('access', { inode: await this.find(path) })
    if (attributes.type === FileType.FILE && !(access & 4)) succeeded({ status: 'ACCES' })
    return attributes.inode
  }

  async create(path: string, type: FileType, mode: number) {
    return this.send('create', { ...(await this.place(path)), type, attributes: { mode } })
  }

  async set(inode: number, attributes: NewFileAttributes) {
    return this.send('setAttributes', { inode, attributes })
  }
}

function writeStep(client: Client, real: string, path: string, offsets: number[], data: Buffer): Step {
  return [
    () => {
      const file = fs.openSync(real, fs.constants.O_WRONLY)
      for (const offset of offsets) fs.writeSync(file, data, 0, data.length, offset)
      fs.closeSync(file)
    },
    async () => {
      const inode = await client.open(path)
      for (const offset of offsets) await client.send('write', { inode, offset, data })
    },
  ]
}

/** Returns a path that mostly suits a call, because few calls with arbitrary paths would succeed. */
function pickPath(random: SeededRandom, folder: string, verb: string): string {
  const isNew = /create|mkdir/.test(verb) || random.below(8) === 0
  const isAny = random.below(8) === 0
  const paths = fs
    .readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(
      entry =>
        isAny || (isNew ? entry.isDirectory() : !/write|scatter|truncate/.test(verb) || entry.isFile()),
    )
    .map(({ parentPath, name }) => `${parentPath}/${name}`.slice(folder.length + 1))
    .sort()
  const path = paths[random.below(paths.length + Number(isNew) || 1)]
  const name = 'abc'[random.below(3)]!
  return path === undefined ? name : isNew ? `${path}/${name}` : path
}

function pickStep(random: SeededRandom, client: Client, folder: string): [string, Step] {
  const pickSize = () =>
    pick(random, [0, 1, 1, 2, 3, 100]) * FILE_BLOCK_BYTES +
    pick(random, [0, 1, random.below(FILE_BLOCK_BYTES)])
  const verb = pick(random, VERBS)
  const [path, to] = [pickPath(random, folder, verb), pickPath(random, folder, 'create')]
  const [size, mode] = [pickSize(), pick(random, MODES)]
  const [real, realTo, masked] = [`${folder}/${path}`, `${folder}/${to}`, mode & ~process.umask()]
  const [uid, gid] = IS_ROOT ? [pick(random, [undefined, 0, 1, 2]), random.below(3)] : [undefined, SELF.gid]
  const data = Buffer.alloc(1 + (pickSize() % 150_000), random.bytes(61))
  const remove = async (isDirectory: boolean) =>
    client.send('remove', { ...(await client.place(path)), isDirectory })
  const scattered = Array.from({ length: random.below(20) ? 2 : 700 }, (_, block) => block * FILE_BLOCK_BYTES)
  const steps: Record<string, Step> = {
    create: [
      () => fs.closeSync(fs.openSync(real, 'wx', masked)),
      () => client.create(path, FileType.FILE, masked),
    ],
    mkdir: [() => fs.mkdirSync(real, masked), () => client.create(path, FileType.DIRECTORY, masked & 0o1777)],
    unlink: [() => fs.unlinkSync(real), () => remove(false)],
    rmdir: [() => fs.rmdirSync(real), () => remove(true)],
    write: writeStep(client, real, path, [size], data),
    scatter: writeStep(client, real, path, scattered, Buffer.of(7)),
    truncate: [() => fs.truncateSync(real, size), async () => client.set(await client.open(path), { size })],
    chmod: [() => fs.chmodSync(real, mode), async () => client.set(await client.find(path), { mode })],
    chown: [
      () => fs.chownSync(real, uid ?? -1, gid),
      async () => client.set(await client.find(path), { uid, gid }),
    ],
    link: [
      () => fs.linkSync(real, realTo),
      async () => client.send('link', { inode: await client.find(path), ...(await client.place(to)) }),
    ],
    rename: [
      () => fs.renameSync(real, realTo),
      async () => {
        const [from, { directory, name }] = [await client.place(path), await client.place(to)]
        // The kernel of a client refuses a target above the source before it checks any rights.
        if (path.startsWith(`${to}/`) && (await client.find(path))) succeeded({ status: 'NOTEMPTY' })
        return client.send('rename', { ...from, toDirectory: directory, toName: name })
      },
    ],
  }
  return [`${verb} ${path} ${to} size ${size} mode ${mode.toString(8)} owner ${uid}:${gid}`, steps[verb]!]
}

/** Returns the error of a call as a status. No other code runs while the process has the user's ids. */
function runAs(user: PosixUser, call: () => unknown): string {
  const groups = process.getgroups!()
  try {
    if (user !== SELF) become(user)
    call()
    return 'OK'
  } catch (error) {
    return (error as NodeJS.ErrnoException).code!.slice(1)
  } finally {
    if (user !== SELF) become({ ...SELF, groups })
  }
}

function become({ uid, gid, groups }: PosixUser): void {
  process.seteuid!(0)
  process.setgroups!(groups)
  process.setegid!(gid)
  process.seteuid!(uid)
}

/** Compares two trees, and notes the bytes that each inode uses. */
async function compare(files: MemoryFileSystem, inode: number, path: string, used: Map<number, number>) {
  const { attributes } = await files.ask('getAttributes', { inode })
  const { mode, uid, gid, nlink, size } = fs.statSync(path)
  expect(attributes, path).toMatchObject({ mode: mode & 0o7777, uid, gid })
  used.set(inode, attributes.usedBytes)
  if (attributes.type === FileType.FILE) {
    expect(attributes, path).toMatchObject({ links: nlink, size })
    const real = fs.readFileSync(path)
    for (let offset = 0, length = 250_001; offset < size; offset += length) {
      const { data } = await files.ask('read', { inode, offset, length })
      expect(data.equals(real.subarray(offset, offset + length)), `${path} from ${offset}`).toBe(true)
    }
    return
  }
  const entries = (await files.ask('list', { directory: inode, cookie: 0, limit: 9 })).entries.slice(2)
  const real = fs.readdirSync(path, { withFileTypes: true })
  expect(entries.map(({ name }) => name).sort(), path).toEqual(real.map(({ name }) => name).sort())
  expect(attributes.links, path).toBe(2 + real.filter(entry => entry.isDirectory()).length)
  for (const entry of entries) await compare(files, entry.inode, `${path}/${entry.name}`, used)
}

async function removeAll(files: MemoryFileSystem, directory: number): Promise<void> {
  const { entries } = await files.ask('list', { directory, cookie: 2, limit: 9, withAttributes: true })
  for (const { name, inode, attributes } of entries) {
    const isDirectory = attributes!.type === FileType.DIRECTORY
    if (isDirectory) await removeAll(files, inode)
    succeeded(await files.send('remove', { directory, name, isDirectory }))
  }
}

async function play(seed: number, folder: string): Promise<void> {
  const random = new SeededRandom(seed)
  fs.mkdirSync(folder)
  fs.chmodSync(folder, 0o777)
  const files = await MemoryFileSystem.create(SELF)
  const client = new Client(files)
  for (let count = 1; count <= 300; count++) {
    const [text, [real, ours]] = pickStep(random, client, folder)
    // Linux has further rules for hard links, which the kernel of a client applies by itself.
    const user = (IS_ROOT && !text.startsWith('link') && OTHERS[random.below(3)]) || SELF
    files.as(user.uid, user.gid, [...user.groups])
    const status = await ours().then(
      () => 'OK',
      error => error.code ?? Promise.reject(error),
    )
    expect(status, `step ${count} of user ${user.uid}: ${text}`).toBe(runAs(user, real))
    if (random.below(30) === 0) await files.write('sweep', {})
    const earlier = client.sent[random.below(client.sent.length + 1)]
    if (earlier) {
      const { status, inode } = await earlier.repeat()
      expect([status, inode]).toEqual([earlier.answer.status, earlier.answer.inode])
    }
    if (count % 50 > 0) continue
    const used = new Map<number, number>()
    await compare(files.as(0), ROOT_INODE, folder, used)
    const bytes = [...used.values()].reduce((sum, more) => sum + more)
    expect(await files.read('describe', {})).toMatchObject({ bytes, inodes: used.size })
  }
  await removeAll(files, ROOT_INODE)
  await files.sweepAll()
  expect(files.letters).toBe('hiu')
  expect(await files.read('describe', {})).toMatchObject({ bytes: 0, inodes: 1 })
  fs.rmSync(folder, { recursive: true })
}

test.runIf(process.platform === 'linux')(
  'answers like a folder of Linux, runs no call twice, and keeps no record of deleted files',
  async () => {
    const folder = await temporaryFolder()
    fs.chmodSync(folder, 0o755)
    await forEachSeed(byEffort({ quick: 2, ci: 6, long: 500 }), seed => play(seed, `${folder}/${seed}`))
  },
  byEffort({ quick: 60_000, ci: 60_000, long: 3_600_000 }),
)
