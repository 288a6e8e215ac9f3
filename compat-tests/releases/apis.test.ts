/**
 * Compares `kafkaVersion` with a real broker of each release of Apache Kafka: what ApiVersions lists, and
 * what happens to the requests that it does not list. Both get a request for every API and version of
 * Loggerhead.
 */
import { createBroker } from 'loggerhead'
import { expect, test } from 'vitest'
import { handlers } from '../../src/broker/handlers/index.ts'
import { decode, decodeFrom } from '../../src/protocol/codec.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { Reader } from '../../src/protocol/reader.ts'
import { type AnyApi, ZERO_UUID } from '../../src/protocol/schema.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { formOf, framed, type Values } from '../../test/support/fixtures/wire-form.ts'
import { answerOfPeer } from '../support/peer-answers.ts'
import { withKafka } from './released-kafka.ts'

/** One patch release of each release. 4.0.0 is the only one that differs from its successors. */
const RELEASES = [
  ...['2.8.2', '3.0.2', '3.1.2', '3.2.3', '3.3.2', '3.4.1', '3.5.2', '3.6.2', '3.7.2', '3.8.1', '3.9.2'],
  ...['4.0.0', '4.0.2', '4.1.2', '4.2.1', '4.3.1', '4.4.0'],
]
/** No client acts on these features, and Loggerhead does not have them. */
const FEATURES_OF_KRAFT = ['kraft.version', 'eligible.leader.replicas.version']
const LIVE_MS = 600_000

test.for(RELEASES)('offers and refuses what Kafka %s does', { timeout: LIVE_MS }, async kafkaVersion => {
  await using broker = await createBroker({ kafkaVersion, host: '127.0.0.1' })
  const ours = await survey(broker.port)
  const theirs = (await answerOfPeer(kafkaVersion, () => withKafka(kafkaVersion, survey))) as typeof ours
  const inWords = (answer: object) => Object.entries(answer).map(([name, text]) => [name, text.split(' ')])
  expect(inWords(ours)).toEqual(inWords(theirs))
})

/** Each list is one text, so that the recording stays short. */
async function survey(port: number) {
  const refusal = decode(ApiVersions.response, 0, (await send(port, ApiVersions, 99))!)
  const { apiKeys, finalizedFeatures } = decode(ApiVersions.response, 3, (await send(port, ApiVersions, 3))!)
  const listed: string[] = []
  const disabled: string[] = []
  const servedUnlisted: string[] = []
  for (const { api, versions, refusedBelow } of handlers.toSorted((a, b) => a.api.key - b.api.key)) {
    const range = apiKeys.find(({ apiKey }) => apiKey === api.key)
    // Loggerhead lacks the versions that Kafka 4.0 has removed.
    if (range) listed.push(`${api.name}:${Math.max(range.minVersion, versions[0])}-${range.maxVersion}`)
    if (range && isUnsupported(api, range.maxVersion, await send(port, api, range.maxVersion)))
      disabled.push(api.name)
    for (let version = refusedBelow; version <= versions[1]; version++) {
      const isListed = range && version >= range.minVersion && version <= range.maxVersion
      if (!isListed && (await send(port, api, version))) servedUnlisted.push(`${api.name}:${version}`)
    }
  }
  const features = finalizedFeatures
    .filter(({ name }) => !FEATURES_OF_KRAFT.includes(name))
    .map(({ name, maxVersionLevel }) => `${name}:${maxVersionLevel}`)
  return {
    listed: listed.join(' '),
    disabled: disabled.join(' '),
    servedUnlisted: servedUnlisted.join(' '),
    features: features.sort().join(' '),
    newerClientGets: JSON.stringify([refusal.errorCode, refusal.apiKeys]),
  }
}

/** With acks=0 there is no response, and Kafka answers unknown types with UNSUPPORTED_VERSION. */
const CHOSEN: Readonly<Record<string, unknown>> = { acks: -1, entityType: 'user', resourceTypes: 2 }

/** Values with which no request waits, and none names something that the broker needs. */
const harmless: Values = {
  count: () => 1,
  isNull: () => false,
  isTagged: () => false,
  value(kind, name) {
    if (kind === 'bytes' || kind === 'records') return Buffer.alloc(0)
    return CHOSEN[name] ?? { string: 'x', uuid: ZERO_UUID, bool: false }[kind as string] ?? 0
  },
}

/** Returns the response after its correlation id, or undefined if the broker closes the connection. */
async function send(port: number, api: AnyApi, version: number): Promise<Buffer | undefined> {
  const client = await RawClient.connect(port)
  const answer = client.answerBytes(1).catch(() => undefined)
  client.send(framed(formOf(api, version, harmless).bytes))
  return answer.finally(() => client.close())
}

function isUnsupported(api: AnyApi, version: number, bytes: Buffer | undefined): boolean {
  if (!bytes) return false
  const reader = new Reader(bytes)
  if (version >= api.flexibleSince && api !== ApiVersions) reader.skipTags()
  const response = JSON.stringify(decodeFrom(reader, api.response, version))
  return new RegExp(`"errorCode":${ErrorCode.UNSUPPORTED_VERSION}\\b`).test(response)
}
