/**
 * Finds the records of a file system that contradict each other, for `loggerhead check`.
 *
 * It notes what it has seen in the index, so its memory does not grow with the file system:
 *
 *     # inode directory cookie    a name of the inode
 *     * blob                      a file has this blob
 */
import { letterRange, parseJsonValue } from '../../blob-log/records.ts'
import { prefixRange } from '../../storage/engine/prefix-range.ts'
import { type KeyValueEngine, NO_VALUE } from '../../storage/engine.ts'
import { FILE_BLOCK_BYTES, FileType, ROOT_INODE } from './state/model.ts'
import { decodeInode, fileKeyOf, type Inode, lastNumberOf, USAGE, usedBytesOf } from './state/records.ts'

type Findings = AsyncGenerator<string>

const scratchKey = (sign: '#' | '*', ...numbers: number[]) => fileKeyOf('i', ...numbers).fill(sign, 0, 1)

/** In the index, the value of a data record is its size. */
export async function* checkFileSystem(index: KeyValueEngine): Findings {
  const usage = { bytes: 0, inodes: 0 }
  if (!(await index.get(fileKeyOf('i', ROOT_INODE)))) yield 'the root directory is missing'
  for await (const inode of inodesIn(index)) {
    usage.inodes++
    usage.bytes += usedBytesOf(inode)
    if (inode.type === FileType.DIRECTORY) yield* checkDirectory(index, inode)
    if (inode.type === FileType.FILE) yield* checkFile(index, inode)
  }
  for await (const { number, type, links } of inodesIn(index)) {
    const names = await countOf(index, scratchKey('#', number))
    const wanted = type === FileType.DIRECTORY ? Number(number !== ROOT_INODE) : links
    if (names !== wanted) yield `inode ${number} has ${names} names instead of ${wanted}`
  }
  const entries = await countOf(index, scratchKey('#'))
  for (const letter of ['n', 'l'] as const) {
    const stray = (await countOf(index, fileKeyOf(letter))) - entries
    if (stray > 0) yield `${stray} ${letter === 'n' ? 'names' : 'lines of listings'} belong to no directory`
  }
  const stored = parseJsonValue<typeof usage>((await index.get(USAGE)) ?? Buffer.from('{}'))
  for (const field of ['bytes', 'inodes'] as const)
    if (stored[field] !== usage[field]) yield `it counts ${stored[field]} ${field}, but has ${usage[field]}`
  let last = -1
  for await (const { key } of index.scan(letterRange('d'))) {
    const blob = key.readUIntBE(1, 6)
    if (
      blob !== last &&
      !(await index.get(scratchKey('*', blob))) &&
      !(await index.get(fileKeyOf('g', blob)))
    )
      yield `the data of blob ${blob} belongs to no file`
    last = blob
  }
}

async function* checkDirectory(index: KeyValueEngine, { number, count, links }: Inode): Findings {
  const found = { count: 0, links: 2 }
  const prefix = fileKeyOf('n', number)
  for await (const { key, value } of index.scan(prefixRange(prefix))) {
    const [child, cookie] = parseJsonValue<[number, number]>(value)
    const name = key.subarray(prefix.length)
    const entry = `the entry ${JSON.stringify(String(name))} of directory ${number}`
    const listed = await index.get(fileKeyOf('l', number, cookie))
    if (String(listed) !== JSON.stringify([child, name.toString('latin1')])) yield `${entry} is not listed`
    const inode = await index.get(fileKeyOf('i', child))
    if (!inode) yield `${entry} has no inode`
    else if (decodeInode(child, inode).type === FileType.DIRECTORY) found.links++
    found.count++
    await index.write([{ type: 'put', key: scratchKey('#', child, number, cookie), value: NO_VALUE }])
  }
  if (found.count !== count) yield `directory ${number} has ${found.count} of ${count} entries`
  if (found.links !== links) yield `directory ${number} has ${found.links} links instead of ${links}`
}

async function* checkFile(index: KeyValueEngine, { number, reference, count, size }: Inode): Findings {
  let [blocks, end] = [0, 0]
  for await (const { key, value } of index.scan(prefixRange(fileKeyOf('d', reference)))) {
    blocks++
    end = lastNumberOf(key) * FILE_BLOCK_BYTES + value.readUInt32BE()
  }
  if (blocks !== count) yield `file ${number} has ${blocks} of ${count} blocks`
  if (end > size && !(await index.get(fileKeyOf('g', reference))))
    yield `file ${number} has data beyond its end`
  if (blocks > 0) await index.write([{ type: 'put', key: scratchKey('*', reference), value: NO_VALUE }])
}

async function* inodesIn(index: KeyValueEngine): AsyncGenerator<Inode> {
  for await (const { key, value } of index.scan(letterRange('i'))) yield decodeInode(lastNumberOf(key), value)
}

async function countOf(index: KeyValueEngine, prefix: Buffer): Promise<number> {
  let count = 0
  for await (const _ of index.scan(prefixRange(prefix))) count++
  return count
}
