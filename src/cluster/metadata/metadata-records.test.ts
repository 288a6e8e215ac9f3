import { expect, test } from 'vitest'
import { decode, encode } from '../../protocol/codec.ts'
import { BrokerMetadataValue, MetadataRecordType } from '../../protocol/internal/cluster-metadata.ts'
import {
  decodeMetadataChange,
  encodeMetadataChange,
  type MetadataChange,
  newPartition,
} from './metadata-records.ts'
import { NO_TIER } from './tier-table.ts'

const topicId = 'AQIDBAUGBwgJCgsMDQ4PEA'
const partition = newPartition([{ nodeId: 1, directoryId: topicId }])
const registration = { directories: [topicId], listeners: [], rack: 'r', features: [], host: 'h' }
const [a, b, c] = [Buffer.of(1), Buffer.of(2), Buffer.of(3)]
const acl = {
  resourceType: 2,
  resourceName: 't',
  patternType: 3,
  principal: 'User:u',
  host: '*',
  operation: 4,
  permission: 3,
}

const CHANGES: MetadataChange[] = [
  { type: 'topic', topicId, value: { name: 't', partitions: [] } },
  { type: 'topic', topicId, value: { name: 't', owner: 'u', partitions: [] } },
  { type: 'partition', topicId, index: 7, value: partition },
  { type: 'partition', topicId, index: 7, value: { ...partition, wanted: [2], previous: [1] } },
  { type: 'partition', topicId, index: 7, value: { ...partition, observers: partition.voters } },
  {
    type: 'broker',
    nodeId: 3,
    value: decode(BrokerMetadataValue, 0, encode(BrokerMetadataValue, 0, registration)),
  },
  { type: 'featureLevel', name: 'f', level: 20 },
  { type: 'clusterUuid', uuid: topicId },
  { type: 'config', resourceType: 2, resourceName: 't', value: new Map([['k', 'v']]) },
  {
    type: 'config',
    resourceType: 32,
    resourceName: 'g',
    value: new Map([['k', 'v']]),
    owner: 'u',
    runAs: { user: 'r', host: 'h' },
  },
  { type: 'producerIds', nextProducerId: 1_000 },
  { type: 'clientQuota', entity: new Map([['user', null]]), value: new Map([['rate', 1.5]]) },
  {
    type: 'scramCredential',
    user: 'u',
    mechanism: 1,
    value: { salt: a, storedKey: b, serverKey: c, iterations: 4_096, userId: 'i' },
  },
  { type: 'acl', acl, isRemoved: false },
  { type: 'acl', acl, isRemoved: true },
  {
    type: 'delegationToken',
    tokenId: 'd',
    value: {
      owner: 'o',
      requester: 'r',
      renewers: ['n'],
      issuedAt: 1,
      expiresAt: 2,
      endsAt: 3,
      jaasUsers: ['j'],
    },
  },
  { type: 'accessKey', accessKeyId: 'k', value: { user: 'u', createdAt: 1, seed: a, isJaasUser: true } },
  { type: 'loginKeys', nodeId: 3, value: ['k'] },
  { type: 'logouts', account: 'a', value: { endedUpTo: 1, listed: [{ id: 'i', issuedAt: 2 }] } },
  { type: 'revocations', user: 'u', value: 0 },
  { type: 'certificate', name: 'c', value: { pem: 'p' } },
  { type: 'storeRole', name: 'r', value: [{ kind: 1, key: a, rangeEnd: b }] },
  { type: 'storeUser', name: 'u', value: ['r'] },
  { type: 'storeLogin', isEnabled: true },
  { type: 'tier', topicId, index: 7, value: { ...NO_TIER, manifest: 'm', awaitsReplicas: true } },
  { type: 'purge', topicId, value: { name: 't', versions: [1], manifests: ['m'], waitedMs: 2 } },
  { type: 'gaps', topicId, index: 7, value: { gaps: [{ start: 1, end: 2 }], changedAtMs: 3 } },
]

test('each type of record keeps the bytes that stored logs have', async () => {
  const records = CHANGES.map(change => ({ type: change.type, ...encodeMetadataChange(change) }))
  expect(new Set(records.map(({ key }) => key.readInt16BE())).size).toBe(
    Object.keys(MetadataRecordType).length,
  )
  const lines = records.map(
    ({ type, key, value }) => `${type} ${key.toString('hex')} ${value?.toString('hex') ?? null}\n`,
  )
  await expect(lines.join('')).toMatchFileSnapshot('testdata/records.txt')
})

test.each(CHANGES)('a change of the type $type is read as it was written', change => {
  const { key, value } = encodeMetadataChange(change)
  expect(decodeMetadataChange(key, value)).toEqual(change)
})

test.each(CHANGES.filter(change => 'value' in change))('a tombstone removes a $type', change => {
  const { key } = encodeMetadataChange(change)
  const removal = decodeMetadataChange(key, null)
  expect(removal).toMatchObject({ type: change.type, value: null })
  expect(encodeMetadataChange(removal)).toEqual({ key, value: null })
})

test('an unknown type or version is refused, and so is a tombstone of what is never removed', () => {
  const { key } = encodeMetadataChange({ type: 'producerIds', nextProducerId: 1 })
  expect(() => decodeMetadataChange(Buffer.of(0, 99), null)).toThrow('contains records of type 99')
  expect(() => decodeMetadataChange(key, Buffer.of(0, 1))).toThrow('contains version 1 of records of type 3')
  expect(() => decodeMetadataChange(key, null)).toThrow('nextProducerId')
})
