/**
 * Creates realistic values for the fields of requests, such as existing topics, short waits and valid
 * batches. The broker accepts most requests with these values.
 *
 * The values never change anything that affects all clients: the settings of brokers, log levels, or quotas
 * for everyone.
 */
import type { Random } from '../../src/base/random.ts'
import { Compression, type CompressionName } from '../../src/protocol/compression.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import type { FieldKind } from '../../src/protocol/schema.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import type { Values } from './wire-form.ts'

export const TOPIC_PREFIX = 'prey-'
export const GROUP_PREFIX = 'pack-'
const TOPICS = 8
const GROUPS = 8
const CODECS = Object.keys(Compression) as CompressionName[]

export const topicNames: readonly string[] = Array.from({ length: TOPICS }, (_, i) => `${TOPIC_PREFIX}${i}`)
export const groupNames: readonly string[] = Array.from({ length: GROUPS }, (_, i) => `${GROUP_PREFIX}${i}`)

const configs: [name: string, value: string][] = [
  ['retention.ms', '3600000'],
  ['cleanup.policy', 'compact'],
  ['cleanup.policy', 'delete'],
  ['compression.type', 'zstd'],
  ['max.message.bytes', '100000'],
  ['no.such.config', 'x'],
]

/** The possible values of some fields, by the name of the field. `value` picks one of them at random. */
const choices: Readonly<Record<string, readonly unknown[]>> = {
  acks: [-1, 1, 0],
  timeoutMs: [0, 10, 100],
  maxWaitMs: [0, 1, 10],
  minBytes: [0, 1],
  maxBytes: [1, 1 << 20],
  partitionMaxBytes: [0, 1, 1 << 20],
  fetchOffset: [0, 1, 5],
  logStartOffset: [-1, 0],
  highWatermark: [0, 2 ** 40],
  isolationLevel: [0, 1],
  sessionId: [0],
  sessionEpoch: [-1, 0],
  replicaId: [-1],
  replicaEpoch: [-1],
  currentLeaderEpoch: [-1, 0],
  lastFetchedEpoch: [-1, 0],
  leaderEpoch: [0, 1],
  timestamp: [-1, -2, -3, 0, 1_700_000_000_000],
  committedOffset: [0, 1, 100],
  retentionTimeMs: [-1, 1000],
  generationIdOrMemberEpoch: [-1, 0, 1],
  memberEpoch: [-1, 0],
  generationId: [-1, 0, 1],
  keyType: [0, 1],
  sessionTimeoutMs: [6_000, 10_000],
  rebalanceTimeoutMs: [1, 50],
  protocolType: ['consumer'],
  protocolName: ['range', 'sticky'],
  numPartitions: [-1, 1, 2],
  replicationFactor: [-1, 1],
  brokerIds: [1],
  replicas: [1],
  resourceType: [2, 2, 2, 16, 32],
  configOperation: [0, 1, 2, 3],
  entityType: ['client-id'],
  entityName: ['prowler'],
  matchType: [0, 1, 2],
  key: ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage', `${GROUP_PREFIX}0`],
  count: [1, 2, 3],
  offset: [0, 1, -1],
  transactionTimeoutMs: [1_000],
  producerId: [-1, 0, 7],
  producerEpoch: [-1, 0],
  electionType: [0, 1],
  maxVersionLevel: [0, 1, 27],
  upgradeType: [1, 2, 3],
  endpointType: [1, 2],
  compressionType: [0, 1, 2, 3, 4],
  subscriptionId: [0, 1],
  resourceTypes: [2, 4, 8, 16, 32],
  responsePartitionLimit: [1, 2_000],
  statesFilter: ['Stable', 'Empty'],
  typesFilter: ['classic'],
  feature: ['metadata.version', 'kraft.version'],
  // No folder has this name, so requests to move a replica to this folder fail.
  path: ['no-such-folder'],
}

const groupFields = new Set(['groupId', 'groups', 'groupsNames', 'coordinatorKeys'])
const topicFields = new Set(['topic', 'topicName', 'topicNames'])

/**
 * Matches the paths of some arrays in requests. In these arrays, the field `name` of each element contains
 * the name of a topic.
 */
const topicPaths = /^(?:topicData|topics|dirs\.topics|cursor)\b/

export class PlausibleValues implements Values {
  readonly #random: Random
  readonly #topicIds: readonly string[]
  #config = configs[0]!

  constructor(random: Random, topicIds: readonly string[] = []) {
    this.#random = random
    this.#topicIds = topicIds
  }

  count(): number {
    return [0, 1, 1, 1, 2, 3][this.#random.below(6)]!
  }

  isNull(path: string): boolean {
    // A quota always gets the name of a client or user. Without a name, the quota would apply to all clients,
    // including the one with which the test checks that the broker still responds.
    return path !== 'entries.entity.entityName' && this.#random.below(6) === 0
  }

  isTagged(): boolean {
    return this.#random.below(4) === 0
  }

  value(kind: FieldKind, name: string, path: string): unknown {
    const choice = choices[name]
    if (kind === 'float64') return this.#pick([1e9, 0.5e9, 1])
    if (choice) return this.#pick(choice)
    switch (kind) {
      case 'string':
        return this.#text(name, path)
      case 'records':
        return this.#batch()
      case 'bytes':
        return this.#random.bytes(this.#random.below(40))
      case 'uuid':
        return this.#pick([...this.#topicIds, ZERO_UUID])
      case 'bool':
        return this.#random.below(2) === 0
      default:
        return this.#random.below(3)
    }
  }

  #text(name: string, path: string): string {
    if (groupFields.has(name)) return `${GROUP_PREFIX}${this.#random.below(GROUPS)}`
    if (topicFields.has(name) || (name === 'name' && topicPaths.test(path) && !path.includes('configs'))) {
      return this.#pick(topicNames)
    }
    if (name === 'resourceName' || name === 'match') return this.#pick(topicNames)
    if (path.endsWith('configs.name')) {
      this.#config = this.#pick(configs)
      return this.#config[0]
    }
    if (path.endsWith('configs.value')) return this.#config[1]
    if (path === 'protocols.name') return this.#pick(['range', 'sticky'])
    if (name === 'transactionalId') return 'no-such-transaction'
    return this.#pick(['', 'a', 'prowler', 'x'.repeat(30)])
  }

  #batch(): Buffer {
    const count = 1 + this.#random.below(3)
    const timestamp = Date.now()
    const records = Array.from({ length: count }, (_, i) => ({
      key: `k${i}`,
      value: 'v'.repeat(this.#random.below(60)),
      timestamp,
      headers: i === 0 ? [{ key: 'h', value: 'x' }] : [],
    }))
    return buildBatch(records, { compression: this.#pick(CODECS) })
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)]!
  }
}

const edges: Readonly<Record<string, readonly number[]>> = {
  int8: [-128, -1, 0, 1, 127],
  int16: [-32_768, -1, 0, 1, 32_767],
  uint16: [0, 1, 65_535],
  int32: [-(2 ** 31), -2, -1, 0, 1, 1 << 20, 2 ** 31 - 1],
  uint32: [0, 1, 2 ** 32 - 1],
  int64: [-(2 ** 53 - 1), -3, -1, 0, 1, 2 ** 31, 2 ** 53 - 1],
  float64: [Number.NaN, -Infinity, -1, -0, 0, 5e-324, 1e9, 1.7e308, Infinity],
}

const oddTexts = [
  '',
  '.',
  '..',
  'a/b',
  'a\0b',
  '__proto__',
  'constructor',
  'hasOwnProperty',
  'line\r\nbreak',
  '\u2028',
  '💥',
  '*',
  '$(id)',
  '<default>',
  'x'.repeat(249),
  'x'.repeat(250),
  'x'.repeat(32_767),
]

/**
 * Creates dangerous values for requests that are otherwise well-formed. One field in four gets an extreme
 * number, or a text with a special meaning.
 */
export class EdgyValues extends PlausibleValues {
  readonly #random: Random

  constructor(random: Random, topicIds: readonly string[] = []) {
    super(random, topicIds)
    this.#random = random
  }

  override value(kind: FieldKind, name: string, path: string): unknown {
    if (this.#random.below(4) > 0) return super.value(kind, name, path)
    const numbers = edges[kind]
    if (numbers) return numbers[this.#random.below(numbers.length)]
    if (kind === 'string') return oddTexts[this.#random.below(oddTexts.length)]
    if (kind === 'uuid') return ['AAAAAAAAAAAAAAAAAAAAAQ', '_____________________w'][this.#random.below(2)]
    return super.value(kind, name, path)
  }
}

/**
 * Creates requests in which every array has one element and no value is null. So the request contains every
 * possible count, length and null marker, and an attack can change each of them.
 */
export class WholeValues extends PlausibleValues {
  override count(): number {
    return 1
  }

  override isNull(): boolean {
    return false
  }

  override isTagged(): boolean {
    return true
  }
}

/** Creates requests in which every array is empty. */
export class EmptyValues extends PlausibleValues {
  override count(): number {
    return 0
  }

  override isNull(): boolean {
    return false
  }

  override isTagged(): boolean {
    return false
  }

  override value(kind: FieldKind, name: string, path: string): unknown {
    // The broker sends no response to a Produce request with acks=0.
    return name === 'acks' ? -1 : super.value(kind, name, path)
  }
}
