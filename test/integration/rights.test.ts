/**
 * Sends every API in every version as a user without rights. The response must be an error or empty, nothing
 * may change, and the user must not learn any name. The broker must count each refusal.
 */
import { expect, test } from 'vitest'
import { handlers } from '../../src/broker/handlers/index.ts'
import { rightOf } from '../../src/broker/requests/rights.ts'
import type { EmbeddedBroker } from '../../src/index.ts'
import { decodeFrom } from '../../src/protocol/codec.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { readResponseHeader } from '../../src/protocol/header.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { OffsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { Reader } from '../../src/protocol/reader.ts'
import { type FieldKind, ZERO_UUID } from '../../src/protocol/schema.ts'
import { ResourceType } from '../../src/security/acl.ts'
import { gaugeOf } from '../support/checkers/limit-hits.ts'
import type { RawClient } from '../support/clients/raw-client.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { type LiveBroker, startLiveBroker, temporaryFolder } from '../support/fixtures/live-broker.ts'
import { groupNames, PlausibleValues, topicNames } from '../support/fixtures/plausible-values.ts'
import { type Form, formOf, framed } from '../support/fixtures/wire-form.ts'

const REFUSALS: readonly number[] = [
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
]
const CORRELATION_ID = 1
/** The name of a topic that no request mentions. */
const HIDDEN = 'hidden-from-everyone'

/** The versions from which clients may name a topic by its id, although earlier ones have a field for it. */
const idsSince: Readonly<Record<string, number>> = { Metadata: 12 }

/** Creates a request for one existing topic, one group and so on. */
class ValidValues extends PlausibleValues {
  usesTopicIds = true

  override count(): number {
    return 1
  }

  override isTagged(): boolean {
    return false
  }

  override isNull(path: string): boolean {
    return path === 'transactionalId' || path === 'cursor'
  }

  override value(kind: FieldKind, name: string, path: string): unknown {
    if (name === 'acks' || name === 'replicaId' || name === 'replicaEpoch') return -1
    if (name === 'producerId' || name === 'producerEpoch' || name === 'sessionEpoch') return -1
    if (name === 'keyType' || name === 'isolationLevel') return 0
    if (name === 'endpointType') return 1
    if (name === 'validateOnly' || name === 'remove') return false
    if (name === 'resourceType') return ResourceType.TOPIC
    if (path === 'entries.ops.key') return 'producer_byte_rate'
    if (kind === 'uuid' && !this.usesTopicIds) return ZERO_UUID
    const value = super.value(kind, name, path)
    return value === ZERO_UUID ? this.value(kind, name, path) : value
  }
}

async function ask(client: RawClient, form: Form) {
  const { api, version, bytes } = form
  const answer = client.answerBytes(CORRELATION_ID)
  client.send(framed(bytes))
  const reader = new Reader(Buffer.concat([Buffer.alloc(4), await answer]))
  readResponseHeader(reader, api, version)
  return decodeFrom(reader, api.response, version) as object
}

/** Returns all error codes in a response that are not 0. */
function codesIn(response: object): number[] {
  return Object.entries(response).flatMap(([name, value]) => {
    if (value !== null && typeof value === 'object') return codesIn(value)
    return /errorCode$/i.test(name) && value !== 0 ? [value as number] : []
  })
}

/** Returns whether every list in a response is empty, except for what the client has sent itself. */
function isEmpty(response: object): boolean {
  return Object.entries(response).every(
    ([name, value]) => name === 'unknownStateFilters' || !Array.isArray(value) || value.length === 0,
  )
}

/** Gives topics records, and groups committed offsets, so that a request could change or delete them. */
async function fill({ broker, client }: LiveBroker): Promise<void> {
  for (const topic of topicNames) await broker.produce(topic, [{ value: 'a' }, { value: 'b' }])
  await client.request(FindCoordinator, 3, { key: 'any', keyType: 1 }) // creates the log of transactions
  const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: null }]
  const topics = topicNames.map(name => ({ name, partitions }))
  for (const groupId of groupNames) {
    await client.request(FindCoordinator, 3, { key: groupId })
    const answer = await client.request(OffsetCommit, 7, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics,
    })
    expect(codesIn(answer)).toEqual([])
  }
}

/**
 * Returns the bounds of all logs. The internal ones have the offsets of groups and the transactions, and that
 * of the metadata has users, access rules, quotas and settings.
 */
async function boundsOf(broker: EmbeddedBroker) {
  const metadataEnd = await gaugeOf(broker, 'kafka_server_raftmetrics_log_end_offset')
  return { topics: broker.topics({ internal: true }), metadataEnd }
}

/** Returns how often the broker has refused something, with all types of resources together. */
async function refusalsOf(broker: EmbeddedBroker): Promise<number> {
  const series = (await broker.metrics()).matchAll(/^loggerhead_access_denied_total\S* (\d+)$/gm)
  return [...series].reduce((sum, [, value]) => sum + Number(value), 0)
}

test('a user without rights gets no further than an error, changes nothing and learns no name', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const open = await startLiveBroker({
    dataDir,
    topics: [...topicNames, HIDDEN],
    config: { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 },
  })
  const { topics } = await open.client.request(Metadata, 12, { topics: null })
  await fill(open)
  await open.broker.close()
  const { broker, connect } = await startLiveBroker({
    dataDir,
    config: { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' },
  })
  const before = await boundsOf(broker)
  const findings: string[] = []
  const topicIds = topics.filter(({ name }) => name !== HIDDEN).map(({ topicId }) => topicId)
  const values = new ValidValues(new SeededRandom(1), topicIds)
  for (const { api, versions, refusedBelow } of handlers) {
    const needsRights = Object.keys(rightOf(api.name)).some(key => key !== 'notes')
    for (let version = Math.max(versions[0], refusedBelow); version <= versions[1]; version++) {
      values.usesTopicIds = version >= (idsSince[api.name] ?? 0)
      const form = formOf(api, version, values, { correlationId: CORRELATION_ID })
      // Reading the metrics takes longer than a request, so only the newest version is checked for this.
      const refusals = version === versions[1] ? await refusalsOf(broker) : undefined
      const response = await ask(await connect(), form).catch(String)
      if (typeof response === 'string') {
        findings.push(`${api.name} v${version}: ${response}`)
        continue
      }
      const text = JSON.stringify(response)
      if (text.includes(HIDDEN)) findings.push(`${api.name} v${version} tells a name: ${text}`)
      const codes = codesIn(response)
      if (!needsRights || (codes.length === 0 && isEmpty(response))) continue
      if (refusals !== undefined && (await refusalsOf(broker)) === refusals)
        findings.push(`${api.name} v${version} is not counted as a refusal`)
      if (codes.length === 0 || codes.some(code => !REFUSALS.includes(code)))
        findings.push(`${api.name} v${version} answers ${text}`)
    }
  }
  expect(findings).toEqual([])
  expect(await boundsOf(broker)).toEqual(before)
})
