/**
 * Reads the metadata of an Apache Kafka cluster in KRaft mode from its folder `__cluster_metadata-0`, without
 * changing it.
 *
 * The newest snapshot is read first, then the segments after it. The records of a metadata transaction are
 * applied together or not at all. A torn write at the end of the log is ignored. Any other damage is an
 * error. Otherwise, the import could miss a newer retention setting, and records would be deleted too early.
 */

import { CorruptionError, type Disk, readWhole } from '../../base/disk.ts'
import { isAllZeros } from '../../base/zero-bytes.ts'
import { sortedEntity } from '../../cluster/metadata/client-quotas.ts'
import { ConfigResourceCode, MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import {
  AccessControlEntryRecord,
  ClientQuotaRecord,
  ConfigRecord,
  DelegationTokenRecord,
  KafkaRecordType,
  PartitionRecord,
  ProducerIdsRecord,
  RemoveAccessControlEntryRecord,
  RemoveDelegationTokenRecord,
  RemoveTopicRecord,
  RemoveUserScramCredentialRecord,
  TopicRecord,
  UserScramCredentialRecord,
} from '../../protocol/internal/kafka-metadata-records.ts'
import { Reader } from '../../protocol/reader.ts'
import { readRecords } from '../../protocol/record.ts'
import { baseOffsetOf, batchBytesOf, isControl, lastOffsetOf } from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import type { Acl } from '../../security/acl.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import { segmentBasesIn, segmentName } from '../../storage/log/segment-names.ts'

/** A topic in Kafka's metadata. */
export interface KafkaTopic {
  name: string
  topicId: string
  /** Node ids of the replicas, by partition index. */
  partitions: Map<number, readonly number[]>
}

const SNAPSHOT_NAME = /^(\d{20})-\d{10}\.checkpoint$/
const FRAME_VERSION = 1

/** Kafka's metadata, as far as this broker can use it. */
export class KafkaMetadata {
  /** Topics by their id. */
  readonly topics = new Map<string, KafkaTopic>()
  /** Everything else, such as settings, quotas, passwords, access rules and delegation tokens. */
  readonly image = new MetadataImage()
  /** Access rules by their id, because only the id tells which one was removed. */
  readonly #acls = new Map<string, Acl>()
  /** Records of the open metadata transaction, if there is one. */
  #pending: Buffer[] | undefined

  /** Applies one record of Kafka's metadata log, given its value. */
  replay(value: Buffer): void {
    const reader = new Reader(value)
    const frameVersion = reader.unsignedVarint()
    if (frameVersion !== FRAME_VERSION) throw new Error(`unknown frame version ${frameVersion}`)
    const type = reader.unsignedVarint()
    const version = reader.unsignedVarint()
    if (type === KafkaRecordType.BEGIN_TRANSACTION) this.#pending = []
    else if (type === KafkaRecordType.ABORT_TRANSACTION) this.#pending = undefined
    else if (type === KafkaRecordType.END_TRANSACTION) this.#endTransaction()
    else if (this.#pending) this.#pending.push(value)
    else this.#apply(type, version, reader)
  }

  #endTransaction(): void {
    const records = this.#pending ?? []
    this.#pending = undefined
    for (const record of records) this.replay(record)
  }

  #apply(type: number, version: number, reader: Reader): void {
    switch (type) {
      case KafkaRecordType.TOPIC: {
        const { name, topicId } = decodeFrom(reader, TopicRecord, version)
        this.topics.set(topicId, { name, topicId, partitions: new Map() })
        return
      }
      case KafkaRecordType.PARTITION: {
        const { topicId, partitionId, replicas } = decodeFrom(reader, PartitionRecord, version)
        this.topics.get(topicId)?.partitions.set(partitionId, replicas)
        return
      }
      case KafkaRecordType.REMOVE_TOPIC: {
        const { topicId } = decodeFrom(reader, RemoveTopicRecord, version)
        const resourceName = this.topics.get(topicId)?.name ?? ''
        this.topics.delete(topicId)
        this.image.replay({
          type: 'config',
          resourceType: ConfigResourceCode.TOPIC,
          resourceName,
          value: null,
        })
        return
      }
      case KafkaRecordType.CONFIG: {
        const { resourceType, resourceName, name, value } = decodeFrom(reader, ConfigRecord, version)
        const values = withValue(this.image.configsOf(resourceType, resourceName), name, value)
        this.image.replay({ type: 'config', resourceType, resourceName, value: values })
        return
      }
      case KafkaRecordType.CLIENT_QUOTA: {
        const quota = decodeFrom(reader, ClientQuotaRecord, version)
        const names = quota.entity.map(({ entityType, entityName }) => [entityType, entityName] as const)
        const entity = sortedEntity(new Map(names))
        const value = quota.remove ? null : quota.value
        const values = withValue(this.image.clientQuotas.valuesOf(entity), quota.key, value)
        this.image.replay({ type: 'clientQuota', entity, value: values })
        return
      }
      case KafkaRecordType.PRODUCER_IDS: {
        const { nextProducerId } = decodeFrom(reader, ProducerIdsRecord, version)
        this.image.replay({ type: 'producerIds', nextProducerId })
        return
      }
      default:
        this.#applyAccess(type, version, reader)
    }
  }

  #applyAccess(type: number, version: number, reader: Reader): void {
    switch (type) {
      case KafkaRecordType.USER_SCRAM_CREDENTIAL: {
        const { name, mechanism, ...value } = decodeFrom(reader, UserScramCredentialRecord, version)
        this.image.replay({ type: 'scramCredential', user: name, mechanism, value })
        return
      }
      case KafkaRecordType.REMOVE_USER_SCRAM_CREDENTIAL: {
        const { name, mechanism } = decodeFrom(reader, RemoveUserScramCredentialRecord, version)
        this.image.replay({ type: 'scramCredential', user: name, mechanism, value: null })
        return
      }
      case KafkaRecordType.ACCESS_CONTROL_ENTRY: {
        const { id, permissionType, ...rest } = decodeFrom(reader, AccessControlEntryRecord, version)
        const acl = { ...rest, permission: permissionType }
        this.#acls.set(id, acl)
        this.image.replay({ type: 'acl', acl, isRemoved: false })
        return
      }
      case KafkaRecordType.REMOVE_ACCESS_CONTROL_ENTRY: {
        const { id } = decodeFrom(reader, RemoveAccessControlEntryRecord, version)
        const acl = this.#acls.get(id)
        this.#acls.delete(id)
        if (acl) this.image.replay({ type: 'acl', acl, isRemoved: true })
        return
      }
      case KafkaRecordType.DELEGATION_TOKEN: {
        const { tokenId, ...token } = decodeFrom(reader, DelegationTokenRecord, version)
        const { issueTimestamp: issuedAt, expirationTimestamp: expiresAt, maxTimestamp: endsAt } = token
        const { owner, requester, renewers } = token
        const value = { owner, requester, renewers, issuedAt, expiresAt, endsAt }
        this.image.replay({ type: 'delegationToken', tokenId, value })
        return
      }
      case KafkaRecordType.REMOVE_DELEGATION_TOKEN: {
        const { tokenId } = decodeFrom(reader, RemoveDelegationTokenRecord, version)
        this.image.replay({ type: 'delegationToken', tokenId, value: null })
      }
    }
  }
}

/** Returns a copy of a map in which one value is set, or removed if it is null. */
function withValue<Value>(
  values: ReadonlyMap<string, Value>,
  name: string,
  value: Value | null,
): Map<string, Value> {
  const copy = new Map(values)
  if (value === null) copy.delete(name)
  else copy.set(name, value)
  return copy
}

/**
 * Reads the folder `__cluster_metadata-0` of a stopped Kafka broker. Throws CorruptionError if it is damaged.
 */
export async function readKafkaMetadata(disk: Disk, folder: string): Promise<KafkaMetadata> {
  const metadata = new KafkaMetadata()
  const names = await disk.list(folder)
  const snapshot = names.findLast(name => SNAPSHOT_NAME.test(name))
  let next = 0
  if (snapshot) {
    await replayFile(disk, `${folder}/${snapshot}`, { metadata, from: 0, isLast: false })
    next = Number(SNAPSHOT_NAME.exec(snapshot)![1])
  }
  const bases = segmentBasesIn(names)
  for (const [index, baseOffset] of bases.entries()) {
    const isLast = index === bases.length - 1
    if (!isLast && bases[index + 1]! <= next) continue // the snapshot covers this segment
    const path = `${folder}/${segmentName(baseOffset, '.log')}`
    if (baseOffset > next)
      throw new CorruptionError(path, 0, `the records from offset ${next} onwards are missing`)
    next = await replayFile(disk, path, { metadata, from: next, isLast })
  }
  return metadata
}

/** Replays the batches of a file from offset `from` on. Resolves with the offset after the last batch. */
async function replayFile(
  disk: Disk,
  path: string,
  { metadata, from, isLast }: { metadata: KafkaMetadata; from: number; isLast: boolean },
): Promise<number> {
  const bytes = await readWhole(disk, path)
  let next = from
  for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
    const damage = findCorruption(bytes, at, bytes.length)
    if (damage && isLast && isTornTail(bytes, at)) return next
    if (damage) throw new CorruptionError(path, at, damage)
    if (baseOffsetOf(bytes, at) < from) continue
    next = lastOffsetOf(bytes, at) + 1
    if (isControl(bytes, at)) continue
    try {
      for (const { value } of readRecords(bytes, at)) if (value) metadata.replay(value)
    } catch (error) {
      throw new DataFolderError(
        `${path} contains a record at ${at} that this version cannot read: ${(error as Error).message}. ` +
          'Was it written by a Kafka version newer than 4.4?',
      )
    }
  }
  return next
}

/**
 * Returns whether the damage at position `at` is the end of an interrupted write, which leaves an incomplete
 * batch or zeros. If more data follows the damaged batch, the damage has another cause.
 */
export function isTornTail(bytes: Buffer, at: number): boolean {
  const isZero = isAllZeros(bytes.subarray(at))
  return isZero || bytes.length - at < 12 || at + batchBytesOf(bytes, at) >= bytes.length
}
