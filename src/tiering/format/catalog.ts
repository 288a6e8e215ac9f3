/**
 * Finds the topics and partitions of a store without a broker. A listing skips the rest of each prefix that
 * it has met, so the number of requests grows with the partitions, and not with their pieces.
 */
import { CorruptionError } from '../../base/disk.ts'
import { isObjectMissing, type ObjectStore } from '../../base/objects/object-store.ts'
import { UnknownVersionError } from '../../storage/sealed-file.ts'
import type { RemoteManifest } from './manifest.ts'
import { TOPICS_PREFIX } from './names.ts'
import { type RemoteMetadataCache, RemotePartition } from './remote-partition.ts'

export interface StoredTopic {
  /** A very long name is cut off. The manifests have all of it. */
  readonly name: string
  readonly topicId: string
  readonly prefix: string
}

export interface StoredPartition {
  readonly topic: StoredTopic
  readonly partition: number
  readonly archive: RemotePartition
}

/** Enough to find several small partitions with one request. */
const LISTED_OBJECTS = 100

/** Returns the topics, sorted by name. */
export async function listStoredTopics(store: ObjectStore): Promise<StoredTopic[]> {
  const topics = (await listFolders(store, TOPICS_PREFIX)).flatMap(folder => {
    const [, name, topicId] = /^([\w.-]+)-([\w-]{22})$/.exec(folder) ?? []
    return name && topicId ? { name, topicId, prefix: `${TOPICS_PREFIX}${folder}/` } : []
  })
  return topics.sort((a, b) => (`${a.name} ${a.topicId}` < `${b.name} ${b.topicId}` ? -1 : 1))
}

/** Returns the partitions that have objects, sorted by number. */
export async function listStoredPartitions(
  store: ObjectStore,
  topic: StoredTopic,
  cache: RemoteMetadataCache,
): Promise<StoredPartition[]> {
  const numbers = (await listFolders(store, topic.prefix)).filter(name => /^(?:0|[1-9]\d{0,9})$/.test(name))
  return numbers
    .map(Number)
    .sort((a, b) => a - b)
    .map(partition => ({
      topic,
      partition,
      archive: new RemotePartition(store, topic.prefix, partition, cache),
    }))
}

/** Returns the manifest of the newest mark, or undefined without a mark. A broker may write meanwhile. */
export async function newestManifest(archive: RemotePartition): Promise<RemoteManifest | undefined> {
  for (let mark = await archive.newestMark(); mark !== '';) {
    try {
      return await archive.manifest(mark)
    } catch (error) {
      const next = isObjectMissing(error) ? await archive.newestMark() : mark
      if (next === mark) throw error
      mark = next
    }
  }
  return undefined
}

/** Returns whether an error concerns one object, and not the whole store. */
export function isUnreadable(error: unknown): error is Error {
  return isObjectMissing(error) || error instanceof CorruptionError || error instanceof UnknownVersionError
}

/** Resolves with undefined if the read fails because of one object. */
export function ifReadable<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch(error => (isUnreadable(error) ? undefined : Promise.reject(error)))
}

async function listFolders(store: ObjectStore, prefix: string): Promise<string[]> {
  const folders = new Set<string>()
  for (let after: string | undefined; ;) {
    const objects = await store.list(prefix, LISTED_OBJECTS, after)
    for (const { name } of objects) {
      const slash = name.indexOf('/', prefix.length)
      if (slash >= 0) folders.add(name.slice(prefix.length, slash))
      // Stores disagree on the order of a folder and its siblings, so the skip ends inside it.
      const last = `${name.slice(0, slash)}/~`
      after = slash < 0 || name > last ? name : last
    }
    if (objects.length < LISTED_OBJECTS) return [...folders]
  }
}
