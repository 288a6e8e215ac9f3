/**
 * The file in which a store remembers its encodings. `docs/formats/store-encodings.md` describes it.
 *
 * A store of an earlier version has no such file, and a wrong record would lock the right program out. So
 * a store with entries records only an encoding that the caller has named, and that its entries confirm.
 */
import { type Disk, hasCode, ignoreDamage, readIfExists, replaceFile } from '../base/disk.ts'
import type { EngineEntry, KeyValueEngine } from '../storage/engine.ts'
import { findingOf, type StorageFinding } from '../storage/finding.ts'
import { openSealedFile, sealFile } from '../storage/sealed-file.ts'
import { bytes, type Encoding, type EncodingName, findBuiltIn, nameOf, text } from './encodings.ts'
import { StoreError } from './store-error.ts'
import type { Encodings } from './store-view.ts'

const FILE = 'encodings'
const MAGIC = 'LHEN'
const VERSION = 1
const SAMPLE_ENTRIES = 16
const ROLES = ['keys', 'values'] as const

export type GivenEncodings<K, V> = {
  readonly keys?: Encoding<K> | undefined
  readonly values?: Encoding<V> | undefined
}

type Recorded = Partial<Record<(typeof ROLES)[number], EncodingName>>

interface Place {
  readonly disk: Disk
  readonly folder: string
}

export async function readEncodings({ disk, folder }: Place): Promise<Recorded> {
  const path = `${folder}/${FILE}`
  const content = await readIfExists(disk, path)
  return content ? JSON.parse(openSealedFile(MAGIC, VERSION, content, path).body.toString()) : {}
}

export async function* checkEncodings(place: Place): AsyncGenerator<StorageFinding> {
  yield* await readEncodings(place).then(
    () => [],
    error => [findingOf(error)],
  )
}

/** Returns the encodings with which a store opens. Throws if the given ones are not the recorded ones. */
export function chooseEncodings<K, V>(
  folder: string,
  given: GivenEncodings<K, V>,
  recorded: Recorded = {},
): Encodings<K, V> {
  const [keys, values] = ROLES.map(role => {
    const [wanted, name] = [given[role], recorded[role]]
    if (name === undefined) return wanted ?? text
    const chosen = wanted ?? findBuiltIn(name)
    if (chosen && format(nameOf(chosen)) === format(name)) return chosen
    const problem = wanted
      ? `not ${format(nameOf(wanted))}: open it with its own encoding`
      : `which is defined by your program: pass it in the option ${role}`
    throw new StoreError(
      'OTHER_ENCODING',
      `the ${role} of ${folder} have the encoding ${format(name)}, ${problem}`,
    )
  })
  return { keys, values } as Encodings<K, V>
}

/** Records the encodings that are not recorded yet, as far as they are certain. */
export async function recordEncodings<K, V>(
  { disk, folder }: Place,
  engine: KeyValueEngine,
  given: GivenEncodings<K, V>,
  recorded: Recorded,
): Promise<void> {
  const missing = ROLES.filter(role => recorded[role] === undefined)
  if (missing.length === 0) return
  const sample = await Array.fromAsync(engine.scan({}, { limit: SAMPLE_ENTRIES })).catch(ignoreDamage)
  if (!sample) return // the other entries can still be read
  const added = missing.flatMap(role => {
    const encoding: Encoding<unknown> = given[role] ?? text
    const confirms = (entry: EngineEntry) => isWrittenBy(encoding, role === 'keys' ? entry.key : entry.value)
    return sample.every(confirms) ? [[role, nameOf(encoding)]] : []
  })
  if (added.length === 0) return
  const body = Buffer.from(JSON.stringify({ ...recorded, ...Object.fromEntries(added) }))
  await replaceFile(disk, `${folder}/${FILE}`, sealFile(MAGIC, VERSION, body)).catch(error => {
    // A store that has filled its disk must open, so that entries can be deleted.
    if (sample.length === 0 || !hasCode(error, 'ENOSPC')) throw error
  })
}

function isWrittenBy(encoding: Encoding<unknown>, encoded: Buffer): boolean {
  // These also read what other encodings have written, such as JSON.
  if (encoding === bytes || encoding === text) return false
  try {
    return encoded.equals(encoding.encode(encoding.decode(encoded)))
  } catch {
    return false
  }
}

function format(name: EncodingName): string {
  return typeof name === 'string' ? name : `tuple(${name.map(format).join(', ')})`
}
