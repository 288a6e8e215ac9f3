/**
 * Runs the scenarios of the suites. A scenario uses one client in the same way against every broker under
 * test, and returns the results. Ids, timestamps, ports and other values that differ from run to run are not
 * part of the results.
 *
 * The results of Loggerhead must equal those of Apache Kafka, which normally come from a recording.
 *
 * Each file gets its own Loggerhead, so its results do not depend on which other suites run. With
 * COMPAT_CLUSTER, that is a cluster of three nodes, of which the scenarios know the first. The clients must
 * find the others, and must get the same answers as from a single broker.
 */
import { afterAll, beforeAll, describe, inject, test } from 'vitest'
import {
  type BrokerKind,
  type BrokerProcess,
  type Endpoint,
  startBroker,
  stopAndRemove,
} from '../../test/support/harness/broker.ts'
import { startCluster } from '../../test/support/harness/kraft-cluster.ts'
import { compare, requireSuccess } from './comparison.ts'
import { answerOfPeer } from './peer-answers.ts'
import { warmUp } from './warm-up.ts'

export interface Scene extends Endpoint {
  /** Returns a name for a topic or group. It is unique to the scenario, and the same on every broker. */
  name(suffix?: string): string
}

type Play = (fixture: Scene) => Promise<unknown>

export interface ScenarioOptions {
  timeoutMs?: number
  /**
   * The only broker against which the scenario runs, with the reason. There is nothing to compare then, so
   * the scenario must check its results itself.
   */
  only?: { kind: 'loggerhead'; reason: string }
}

declare module 'vitest' {
  interface ProvidedContext {
    /** The Apache Kafka that all live suites share. */
    kafka: Endpoint
  }
}

const isCluster = Boolean(process.env.COMPAT_CLUSTER)
let nodes: readonly BrokerProcess[] = []

beforeAll(async () => {
  nodes = isCluster ? (await startCluster('loggerhead')).nodes : [await startBroker('loggerhead')]
  if (!isCluster) await warmUp(nodes[0]!)
})

afterAll(() => Promise.all(nodes.map(stopAndRemove)))

/**
 * Declares the scenarios of one client. If the client cannot run on this machine, `missing` contains the
 * reason, and all scenarios are skipped with a message.
 */
export function suite(client: string, declare: (scenario: Declare) => void, missing?: string): void {
  if (missing) console.log(`SKIPPED ${client}: NOT TESTED HERE: ${missing}`)
  describe.skipIf(missing)(client, () =>
    declare((title, play, options) => declareScenario(client, title, play, options)),
  )
}

export type Declare = (title: string, play: Play, options?: ScenarioOptions) => void

/**
 * Scenarios whose results depend on the number of brokers, for example because they list the replicas of a
 * topic. If Loggerhead runs as a cluster, they must still succeed, but their results are not compared.
 */
const aboutOneBroker = new Set([
  'a console such as Redpanda Console',
  'a console such as kafka-ui',
  'a stream processor such as ksqlDB or Kafka Streams',
  'an exporter such as kafka_exporter or kminion',
  'chooses partitions with each partitioner',
  'creates, describes, extends and deletes topics',
  'creates, extends and deletes topics with every option',
  'creates, lists, describes, extends and deletes a topic',
  'deletes records and reassigns partitions',
  'describes the broker settings that tools read',
  'describes the cluster',
  'describes the cluster and settings, and alters settings',
  'emits the request events of a producer and an admin client',
  'finds the broker among unreachable addresses, and logs the failures',
  'gathers statistics',
  'kafka-consumer-groups lists, describes and deletes with every filter',
  'kafka-consumer-groups lists, describes, resets and deletes',
  'kafka-topics creates, lists, describes, alters and deletes',
  'kafka-topics filters, checks and assigns',
  'lists, describes, alters and deletes groups',
  'refuses invalid topics',
  'reports errors for invalid topics',
])

/** Scenarios that ask the first broker for what may be on another one. They need a single broker. */
const onlyOneBroker = new Set([
  'describes the cluster and what it stores',
  'elects leaders and moves replicas on a single broker',
  'finds directories, producers, quorum and features',
])

function declareScenario(client: string, title: string, play: Play, options: ScenarioOptions = {}): void {
  const { timeoutMs = 60_000, only } = options
  const heading = only ? `${title} [${only.kind} only: ${only.reason}]` : title
  const isCompared = !isCluster || !aboutOneBroker.has(title)
  test.skipIf(isCluster && onlyOneBroker.has(title))(heading, { timeout: timeoutMs }, async () => {
    const playAgainst = async (kind: BrokerKind) =>
      play(fixture(client, title, kind === 'kafka' ? inject('kafka') : nodes[0]!))
    const plays = new Map<BrokerKind, Promise<unknown>>()
    if (!only)
      plays.set(
        'kafka',
        answerOfPeer(`${client} > ${title}`, () => playAgainst('kafka')),
      )
    plays.set('loggerhead', playAgainst('loggerhead'))
    const settled = await Promise.allSettled(plays.values())
    const answers = requireSuccess(new Map([...plays.keys()].map((kind, index) => [kind, settled[index]!])))
    if (isCompared) compare(client, title, answers)
  })
}

function fixture(client: string, title: string, { kind, host, port, bootstrap }: Endpoint): Scene {
  const slug = `${client}-${title}`
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 80)
  return { kind, host, port, bootstrap, name: suffix => (suffix ? `${slug}-${suffix}` : slug) }
}
