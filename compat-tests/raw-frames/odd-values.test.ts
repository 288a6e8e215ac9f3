/**
 * Sends requests of every API with an unusual value in one field, and compares the error codes of both
 * brokers.
 */

import type { KafkaHandler } from '../../src/broker/dispatch/handler.ts'
import { handlers } from '../../src/broker/handlers/index.ts'
import { shareRequests } from '../security/share-requests.ts'
import { outline } from '../support/answers.ts'
import { oddities } from '../support/odd-values.ts'
import { type Scene, suite } from '../support/scenario.ts'
import { rightRequests, setStage } from './right-requests.ts'

/**
 * APIs, or single requests, whose responses are about all topics, groups or settings on the broker. Other
 * suites change these at the same time, so the number of results is not compared.
 */
const ABOUT_ALL = [
  'Metadata',
  'ListGroups',
  'DescribeLogDirs',
  'ElectLeaders',
  'ListConfigResources',
  'DescribeTopicPartitions topics = []',
]

const SILENCE = 'Apache Kafka never responds'
/** Patterns for requests that are not sent, each with the reason. */
const SKIPPED: readonly { odd: RegExp; reason: string }[] = [
  { odd: /^Produce v\d+ acks = 0$/, reason: 'has no response' },
  { odd: /^Produce v\d+ .*records = null$/, reason: SILENCE },
  { odd: /^JoinGroup v\d+ protocols( twice|.metadata = strange bytes)$/, reason: SILENCE },
  { odd: /^AlterConfigs v\d+ resources twice$/, reason: SILENCE },
  { odd: /^DescribeShareGroupOffsets v\d+ groups\.topics\.partitions = -?[1-9]/, reason: SILENCE },
  { odd: /^AddPartitionsToTxn v\d+ transactions = \[\]$/, reason: SILENCE },
  { odd: /^WriteTxnMarkers v\d+ markers\.topics(\.partitionIndexes)? twice$/, reason: SILENCE },
  {
    odd: /^IncrementalAlterConfigs v\d+ .*configOperation = (?!9$)/,
    reason: 'Apache Kafka takes seconds to refuse an unknown operation; one is enough',
  },
  {
    odd: /\b(leaderEpochs|includeGaps|includeServiceLogs|isConfirmed|allowEmpty|includeOwnApis|fetchesElsewhere|stateBatches|knownTopicIds|passwordGuesses|createsOwnTopics|addsJobs|keepsChosen)\b/,
    reason: 'only Loggerhead has this field',
  },
  { odd: /timeoutMs = [12]$|^ShareFetch v\d+ maxBytes = -/, reason: 'the result depends on chance' },
  {
    odd: /^Metadata v[0-3] topics.name = ("__proto__"|"odd-unknown"|'x' × 249)$/,
    reason: 'is created on first use, which Apache Kafka does after its response',
  },
  {
    odd: /^JoinGroup v\d+ groupId = (?!""$)/,
    reason: 'would wait for the member that joined with the previous version',
  },
]

const isSkipped = (odd: string) => SKIPPED.some(skip => skip.odd.test(odd))

const requests: typeof rightRequests = {
  ...rightRequests,
  // Only brokers send requests for the state of share groups.
  ...Object.fromEntries(Object.entries(shareRequests).filter(([name]) => !name.includes('State'))),
  // This fetch has an acknowledgement too, and does not wait.
  ShareFetch: async (stage, version) => ({
    ...(await shareRequests.ShareAcknowledge!(stage, version)),
    maxWaitMs: 0,
    minBytes: 0,
  }),
}

/** These are slow, and run last. Other answers depend on members of share groups, which expire after 45 s. */
const isLast = ({ api }: KafkaHandler) => api.name === 'ShareFetch' || api.name === 'ShareAcknowledge'

suite('odd values', scenario => {
  const asked = handlers.filter(({ api }) => requests[api.name])
  for (const handler of asked.toSorted((a, b) => Number(isLast(a)) - Number(isLast(b)))) {
    scenario(handler.api.name, fixture => askAll(fixture, handler), { timeoutMs: 120_000 })
  }
})

/**
 * Sends all unusual requests of an API in all versions. Returns the responses, and combines consecutive
 * versions with the same response.
 */
async function askAll(fixture: Scene, { api, refusedBelow, versions }: KafkaHandler) {
  const stage = await setStage(fixture)
  const answers = new Map<string, { from: number; to: number; answer: string }[]>()
  const right = requests[api.name]!
  for (let version = refusedBelow; version <= versions[1]; version++) {
    const count = oddities(api.request.fields, version, await right(stage, version)).length
    for (let index = -1; index < count; index++) {
      const base = await right(stage, version)
      const odd = oddities(api.request.fields, version, base)[index] ?? { name: 'right', body: base }
      if (isSkipped(`${api.name} v${version} ${odd.name}`)) continue
      const isAboutAll = ABOUT_ALL.some(start => `${api.name} ${odd.name}`.startsWith(start))
      const answer = outline(api, version, await stage.caller.ask(api, version, odd.body), isAboutAll)
      const told = answers.get(odd.name) ?? []
      answers.set(odd.name, told)
      const last = told.at(-1)
      if (last?.answer === answer && last.to === version - 1) last.to = version
      else told.push({ from: version, to: version, answer })
    }
  }
  await stage.caller.close()
  return Object.fromEntries(
    Array.from(answers, ([name, told]) => [
      name,
      told.length === 1
        ? told[0]!.answer
        : told.map(({ from, to, answer }) => `v${from}–${to}: ${answer}`).join('; '),
    ]),
  )
}
