import { expect, test } from 'vitest'
import { listKafkaFiles, readKafkaFile } from '../../../test/support/fixtures/kafka-log.ts'
import { CorruptionError, replaceFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { encode } from '../../protocol/codec.ts'
import {
  AccessControlEntryRecord,
  ConfigRecord,
  DelegationTokenRecord,
  KafkaRecordType,
  RemoveAccessControlEntryRecord,
  RemoveDelegationTokenRecord,
  RemoveUserScramCredentialRecord,
  UserScramCredentialRecord,
} from '../../protocol/internal/kafka-metadata-records.ts'
import { buildBatch } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { KafkaMetadata, readKafkaMetadata } from './kafka-metadata.ts'

const FOLDER = '__cluster_metadata-0'
const LOG = '00000000000000000000.log'

/** Reads a metadata folder that Apache Kafka 4.3 wrote. With `edit`, a test can change or omit files. */
async function read(edit: (name: string, bytes: Buffer) => Buffer | undefined = (_, bytes) => bytes) {
  const disk = new MemoryDisk({ folders: [`/${FOLDER}`] })
  for (const name of listKafkaFiles(FOLDER)) {
    const bytes = edit(name, readKafkaFile(FOLDER, name))
    if (bytes) await replaceFile(disk, `/${FOLDER}/${name}`, bytes)
  }
  return describe(await readKafkaMetadata(disk, `/${FOLDER}`))
}

function describe({ topics, image }: KafkaMetadata) {
  const configs = (name: string) => Object.fromEntries(image.configsOf(ConfigResourceCode.TOPIC, name))
  return {
    topics: Object.fromEntries(
      Array.from(topics.values(), ({ name, partitions }) => [
        name,
        { partitions: partitions.size, configs: configs(name) },
      ]),
    ),
    quotas: Array.from(image.clientQuotas.all, ({ entity, values }) => [[...entity], [...values]]),
    nextProducerId: image.nextProducerId,
  }
}

const expected = {
  topics: {
    orders: { partitions: 4, configs: {} },
    state: { partitions: 1, configs: { 'cleanup.policy': 'compact', 'segment.ms': '60000' } },
    late: { partitions: 2, configs: {} },
  },
  quotas: [[[['client-id', 'app']], [['producer_byte_rate', 1_048_576]]]],
  nextProducerId: 0,
}

/** Reads only the log, without the snapshot that contains the same records. */
const readLog = (edit: (bytes: Buffer) => Buffer = bytes => bytes) =>
  read((name, bytes) => (name === LOG ? edit(bytes) : undefined))

test('a snapshot equals the log before it, and the log continues after it', async () => {
  expect(await read()).toEqual(expected)
  expect(await readLog()).toEqual(expected)
  const config = {
    resourceType: ConfigResourceCode.TOPIC,
    resourceName: 'late',
    name: 'retention.ms',
    value: '9',
  }
  const value = Buffer.concat([Buffer.from([1, KafkaRecordType.CONFIG, 0]), encode(ConfigRecord, 0, config)])
  const next = buildBatch([{ value }], { baseOffset: 46 })
  const { topics } = await read((name, bytes) => (name === LOG ? Buffer.concat([bytes, next]) : bytes))
  expect(topics).toEqual({ ...expected.topics, late: { partitions: 2, configs: { 'retention.ms': '9' } } })
})

test('ignores a torn last batch, and reports damage before it', async () => {
  const addsPartition = (bytes: Buffer) => [...batchPositions(bytes)].at(-3)!
  const { topics } = await readLog(bytes => bytes.subarray(0, addsPartition(bytes) + 100))
  expect(topics.orders!.partitions).toBe(3)
  const flip = (bytes: Buffer) => {
    bytes[addsPartition(bytes) + 70]! ^= 1
    return bytes
  }
  await expect(readLog(flip)).rejects.toThrow(CorruptionError)
})

test('a log that begins after the end of the snapshot is an error', async () => {
  const disk = new MemoryDisk({ folders: [`/${FOLDER}`] })
  await replaceFile(disk, `/${FOLDER}/00000000000000000007.log`, readKafkaFile(FOLDER, LOG))
  await expect(readKafkaMetadata(disk, `/${FOLDER}`)).rejects.toThrow(
    /the records from offset 0 onwards are missing/,
  )
})

test('applies the records of a metadata transaction when it ends, and drops them when it is aborted', () => {
  const metadata = new KafkaMetadata()
  const replay = (type: number, bytes: Buffer = Buffer.from([0])) =>
    metadata.replay(Buffer.concat([Buffer.from([1, type, 0]), bytes]))
  const set = (value: string) => {
    const config = { resourceType: ConfigResourceCode.TOPIC, resourceName: 't', name: 'retention.ms', value }
    replay(KafkaRecordType.CONFIG, encode(ConfigRecord, 0, config))
  }
  const present = () => metadata.image.configsOf(ConfigResourceCode.TOPIC, 't').get('retention.ms')
  replay(KafkaRecordType.BEGIN_TRANSACTION)
  set('1')
  expect(present()).toBeUndefined()
  replay(KafkaRecordType.END_TRANSACTION)
  expect(present()).toBe('1')
  replay(KafkaRecordType.BEGIN_TRANSACTION)
  set('2')
  replay(KafkaRecordType.ABORT_TRANSACTION)
  set('3')
  expect(present()).toBe('3')
})

test('takes over passwords and access rules, without those that were removed', () => {
  const metadata = new KafkaMetadata()
  const replay = (type: number, bytes: Buffer) =>
    metadata.replay(Buffer.concat([Buffer.from([1, type, 0]), bytes]))
  const credential = {
    salt: Buffer.from('salt'),
    storedKey: Buffer.from('stored'),
    serverKey: Buffer.from('server'),
    iterations: 4096,
  }
  for (const mechanism of [1, 2])
    replay(
      KafkaRecordType.USER_SCRAM_CREDENTIAL,
      encode(UserScramCredentialRecord, 0, { name: 'ann', mechanism, ...credential }),
    )
  replay(
    KafkaRecordType.REMOVE_USER_SCRAM_CREDENTIAL,
    encode(RemoveUserScramCredentialRecord, 0, { name: 'ann', mechanism: 1 }),
  )
  const acl = {
    resourceType: 2,
    resourceName: 't',
    patternType: 3,
    principal: 'User:ann',
    host: '*',
    operation: 3,
  }
  const ids = [1, 2].map(byte => Buffer.alloc(16, byte).toString('base64url'))
  for (const [index, id] of ids.entries())
    replay(
      KafkaRecordType.ACCESS_CONTROL_ENTRY,
      encode(AccessControlEntryRecord, 0, { ...acl, id, permissionType: 2 + index }),
    )
  replay(
    KafkaRecordType.REMOVE_ACCESS_CONTROL_ENTRY,
    encode(RemoveAccessControlEntryRecord, 0, { id: ids[0]! }),
  )
  expect(metadata.image.credentials.credentialsOf('ann')).toEqual(new Map([[2, credential]]))
  expect(metadata.image.acls.all).toEqual([{ ...acl, permission: 3 }])
})

test('takes over delegation tokens, without those that were removed', () => {
  const metadata = new KafkaMetadata()
  const replay = (type: number, bytes: Buffer) =>
    metadata.replay(Buffer.concat([Buffer.from([1, type, 0]), bytes]))
  const people = { owner: 'User:ann', requester: 'User:bob', renewers: ['User:eve'] }
  const times = { issueTimestamp: 1, expirationTimestamp: 2, maxTimestamp: 3 }
  for (const tokenId of ['one', 'two'])
    replay(
      KafkaRecordType.DELEGATION_TOKEN,
      encode(DelegationTokenRecord, 0, { ...people, ...times, tokenId }),
    )
  replay(KafkaRecordType.REMOVE_DELEGATION_TOKEN, encode(RemoveDelegationTokenRecord, 0, { tokenId: 'one' }))
  expect([...metadata.image.tokens.all]).toEqual([
    ['two', { ...people, issuedAt: 1, expiresAt: 2, endsAt: 3 }],
  ])
})
