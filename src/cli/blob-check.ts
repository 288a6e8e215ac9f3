/**
 * Checks the buckets, volumes and file systems of a data folder whose broker is not running. A forced
 * recovery, or a copy of a running broker, can leave a log without some of its records.
 *
 * It reads only the logs, because the next start may rebuild the broker's index. Its own index is an engine
 * in a temporary folder, so the memory does not grow with a log.
 */
import type { Clock } from '../base/clock.ts'
import { CorruptionError, type Disk } from '../base/disk.ts'
import { NodeDisk } from '../base/node/node-disk.ts'
import { temporaryFolder } from '../base/node/terminal/temporary-folder.ts'
import { hasLetter, letterRange, parseJsonValue } from '../blob-log/records.ts'
import { findBlobLog } from '../services/catalogue.ts'
import { checkFileSystem } from '../services/files/check.ts'
import { chunkKey, idKey, objectNameOf } from '../services/objects/state/keys.ts'
import { extentsOf } from '../services/objects/state/manifest.ts'
import {
  chunkCountOf,
  type ObjectContent,
  type VersionEntry,
  versionIdOf,
} from '../services/objects/state/model.ts'
import { checkVolume } from '../services/volumes/check.ts'
import { VOLUME_HEADER } from '../services/volumes/state/header.ts'
import { openEngine } from '../storage/directory/engine-folder.ts'
import type { EngineOperation, KeyValueEngine } from '../storage/engine.ts'
import { parseFolderName } from '../storage/log/segment-names.ts'
import { recordsInLog } from './dump/log-dump.ts'

const ENGINE_MEMORY_BYTES = 32 << 20

/** The check of each kind of blob log, by the name of its service. */
const CHECKS: Readonly<Record<string, (index: KeyValueEngine) => AsyncGenerator<string>>> = {
  objects: checkBucket,
  volumes: index => withHeader(index, checkVolume),
  files: index => withHeader(index, checkFileSystem),
}

/** One contradiction, such as a version of an object that a client cannot read. */
interface Finding {
  /** The name of the service that owns the log. */
  readonly service: string
  readonly text: string
}

export async function* checkBlobLogs(disk: Disk, clock: Clock, root: string): AsyncGenerator<Finding> {
  for (const name of (await disk.list(root)).sort()) {
    const { topic = '', stage } = parseFolderName(name) ?? {}
    const log = findBlobLog(topic)
    if (stage !== 'live' || !log) continue
    const place = { disk: new NodeDisk(), clock, folder: temporaryFolder('loggerhead-check-') }
    const index = await openEngine('lsm', { ...place, memoryBytes: ENGINE_MEMORY_BYTES })
    try {
      // The check of the log has reported the damage. A repair keeps what is before it.
      await replay(disk, `${root}/${name}`, index).catch(error => {
        if (!(error instanceof CorruptionError)) throw error
      })
      const { service, title } = log
      for await (const line of CHECKS[service]!(index)) yield { service, text: `${title}: ${line}` }
    } finally {
      await index.close()
      await place.disk.removeDirectory(place.folder)
    }
  }
}

/** Writes the last value of each key into the index, and of a data record only its size. */
async function replay(disk: Disk, folder: string, index: KeyValueEngine): Promise<void> {
  for await (const records of recordsInLog(disk, folder))
    await index.write(records.map(({ key, value }) => operationOf(key!, value)))
}

function operationOf(key: Buffer, value: Buffer | null): EngineOperation {
  if (!value) return { type: 'delete', key }
  if (!hasLetter(key, 'd')) return { type: 'put', key, value }
  const size = Buffer.allocUnsafe(4)
  size.writeUInt32BE(value.length)
  return { type: 'put', key, value: size }
}

/** A creation that was cut off leaves a log without any record, which is no damage. */
async function* withHeader(index: KeyValueEngine, check: (typeof CHECKS)[string]): AsyncGenerator<string> {
  if (await index.get(VOLUME_HEADER)) return yield* check(index)
  for await (const _ of index.scan({}, { limit: 1 })) yield 'its header is missing'
}

async function* checkBucket(index: KeyValueEngine): AsyncGenerator<string> {
  for (const letter of ['c', 'v'] as const)
    for await (const { key, value } of index.scan(letterRange(letter))) {
      const version = parseJsonValue<VersionEntry>(value)
      const lack = version.content && (await lackOf(version.content, index))
      const which = version.hasId || letter === 'v' ? ` (version ${versionIdOf(version)})` : ''
      if (lack) yield `the object ${JSON.stringify(objectNameOf(key))}${which} is missing ${lack}`
    }
}

async function lackOf(content: ObjectContent, index: KeyValueEngine): Promise<string | undefined> {
  const manifest = await index.get(idKey('m', content.id))
  if (!manifest && content.partCount !== undefined) return 'the list of its parts'
  let [total, missing] = [0, 0]
  for (const { id, size } of manifest ? extentsOf(manifest) : [content])
    for (let chunk = 0; chunk < chunkCountOf(size); chunk++, total++)
      if (!(await index.get(chunkKey(id, chunk)))) missing++
  return missing > 0 ? `${missing} of ${total} chunks` : undefined
}
