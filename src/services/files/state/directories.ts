/**
 * Finds, lists, adds and deletes the entries of directories.
 *
 * Invariants:
 * - An entry has two records, and its directory counts it. So only a listing needs a scan.
 * - A name keeps its cookie for as long as it exists. So a listing has it once, whatever else changes.
 */
import type { BlobView } from '../../../blob-log/blob-log.ts'
import { parseJsonValue, putJson, readJson } from '../../../blob-log/records.ts'
import { DOT_COOKIES, type FileCall, modify } from './inodes.ts'
import { type DirectoryEntry, fail, NAME_BYTES_MAX, type NameInDirectory } from './model.ts'
import { EXECUTE, hasPermission, isDirectory, READ, requirePermission } from './permissions.ts'
import { decodeInode, fileAttributesOf, fileKeyOf, type Inode, lastNumberOf, NUMBER_MAX } from './records.ts'

const PAGE_ENTRIES_MAX = 512

/** A name in a directory, with its inode and its cookie if it exists. */
export interface DirectorySlot {
  readonly directory: Inode
  readonly name: string
  readonly inode?: Inode | undefined
  readonly cookie?: number | undefined
}

export function isDots(name: string): boolean {
  return name === '.' || name === '..'
}

export async function findSlot(call: FileCall<BlobView>, place: NameInDirectory): Promise<DirectorySlot> {
  const { name } = place
  const directory = await requireDirectory(call, place.directory, EXECUTE)
  if (name.length > NAME_BYTES_MAX) fail('NAMETOOLONG')
  // Section 3.2 of RFC 1813 asks for this status.
  if (name === '' || name.includes('/') || name.includes('\0')) fail('ACCES')
  const [number, cookie] = isDots(name)
    ? [name === '.' ? directory.number : directory.reference]
    : ((await readJson<number[]>(call.view, nameKey(directory, name))) ?? [])
  return {
    directory,
    name,
    cookie,
    inode: number === undefined ? undefined : await call.inodes.require(number),
  }
}

export async function lookup(call: FileCall<BlobView>, place: NameInDirectory) {
  const { directory, inode = fail('NOENT') } = await findSlot(call, place)
  return { attributes: fileAttributesOf(inode), directory: fileAttributesOf(directory) }
}

/** Returns up to `limit` entries after the one with a cookie. A listing begins with the cookie 0. */
export async function list(
  call: FileCall<BlobView>,
  input: Record<'directory' | 'cookie' | 'limit', number> & { withAttributes?: boolean },
) {
  const directory = await requireDirectory(call, input.directory, READ)
  const { number, reference } = directory
  if (input.cookie > directory.cookie) fail('BAD_COOKIE')
  const limit = Math.min(input.limit, PAGE_ENTRIES_MAX)
  const found: DirectoryEntry[] = [
    { name: '.', inode: number, cookie: 1 },
    { name: '..', inode: reference, cookie: DOT_COOKIES },
  ].slice(input.cookie)
  const range = { from: fileKeyOf('l', number, input.cookie + 1), to: fileKeyOf('l', number, NUMBER_MAX) }
  for (const { key, value } of directory.count > 0 ? await call.view.scan(range, limit + 1) : []) {
    const [inode, name] = parseJsonValue<[number, string]>(value)
    found.push({ name, inode, cookie: lastNumberOf(key) })
  }
  const entries = found.slice(0, limit)
  if (input.withAttributes && hasPermission(call.user, directory, EXECUTE))
    await addAttributes(call.view, entries)
  return { attributes: fileAttributesOf(directory), entries, isEnd: found.length <= limit }
}

/** Files that were created together have adjacent inodes, which one scan finds. */
async function addAttributes(view: BlobView, entries: DirectoryEntry[]): Promise<void> {
  await view.getEach(
    entries.map(({ inode }) => fileKeyOf('i', inode)),
    (value, index) => {
      const { name, inode, cookie } = entries[index]!
      entries[index] = { name, inode, cookie, attributes: fileAttributesOf(decodeInode(inode, value)) }
    },
  )
  if (entries.some(({ attributes }) => !attributes)) fail('STALE')
}

/** Enters an inode under a name that is free. A slot without a cookie gets the next one. */
export function addEntry(call: FileCall, slot: DirectorySlot, inode: Inode): void {
  const { directory, name, cookie = ++directory.cookie } = slot
  putJson(call.view, nameKey(directory, name), [inode.number, cookie])
  putJson(call.view, fileKeyOf('l', directory.number, cookie), [inode.number, name])
  directory.count++
  if (isDirectory(inode)) {
    directory.links++
    inode.reference = directory.number
  }
  modify(call, directory)
}

export function deleteEntry(call: FileCall, { directory, name, inode, cookie }: DirectorySlot): void {
  call.view.delete(nameKey(directory, name))
  call.view.delete(fileKeyOf('l', directory.number, cookie!))
  directory.count--
  if (isDirectory(inode!)) directory.links--
  modify(call, directory)
}

async function requireDirectory(
  { inodes, user }: FileCall<BlobView>,
  number: number,
  right: number,
): Promise<Inode> {
  const directory = await inodes.require(number)
  if (!isDirectory(directory)) fail('NOTDIR')
  requirePermission(user, directory, right)
  return directory
}

function nameKey(directory: Inode, name: string): Buffer {
  return Buffer.concat([fileKeyOf('n', directory.number), Buffer.from(name, 'latin1')])
}
