/**
 * Runs a VerifiableProducer and two groups of VerifiableConsumers, one for each group protocol. Members are
 * stopped and killed during the faults. At the end, a new consumer reads the whole topic.
 */
import { GROUP_TOPIC } from '../../../../src/protocol/internal/topic-names.ts'
import type { Draw } from '../../../support/harness/draw.ts'
import { ensureKafkaJars } from '../../../support/harness/kafka-jars.ts'
import type { Stage, Verdict, Workload } from '../workload.ts'
import { findPositionViolations } from './position-checker.ts'
import { findLost, findMisplaced, findRepeatedOrReordered, findUnacknowledged } from './record-checker.ts'
import { commitsIn, recordsIn } from './tool-events.ts'
import type { ToolProcess } from './tool-process.ts'
import {
  countByPartition,
  createTopic,
  markEnd,
  readToEnd,
  verifiableConsumer,
  verifiableProducer,
  waitForGrowth,
} from './verifiable-clients.ts'

const topic = 'numbers'
const partitions = 4
const protocols = ['classic', 'consumer'] as const

export class ConsumerGroups implements Workload {
  readonly topics = [topic, GROUP_TOPIC]
  readonly #stage: Stage
  readonly #producer: ToolProcess
  readonly #groups: readonly { readonly protocol: string; readonly members: readonly ToolProcess[] }[]
  readonly #auditor: ToolProcess
  #bounces = 0

  constructor(stage: Stage) {
    this.#stage = stage
    this.#producer = verifiableProducer(stage, topic)
    this.#groups = protocols.map(protocol => ({
      protocol,
      members: [1, 2].map(number =>
        verifiableConsumer(stage, `${protocol}-${number}`, { topic, group: protocol, protocol }),
      ),
    }))
    this.#auditor = verifiableConsumer(stage, 'auditor', { topic })
  }

  get #clients(): ToolProcess[] {
    return [this.#producer, ...this.#groups.flatMap(({ members }) => members)]
  }

  async start(): Promise<void> {
    await ensureKafkaJars()
    await createTopic(this.#stage, topic, partitions)
    for (const client of this.#clients) client.start()
  }

  progress(): Promise<void> {
    const counts = () => ({
      ...countByPartition('acknowledgements', [this.#producer], partitions),
      ...Object.fromEntries(
        this.#groups.map(({ protocol, members }) => [`commits of group ${protocol}`, countCommits(members)]),
      ),
    })
    return waitForGrowth(counts, () => {
      for (const client of this.#clients) client.requireRunning()
    })
  }

  async bounceClient(draw: Draw): Promise<string> {
    const { members } = this.#groups[this.#bounces++ % this.#groups.length]!
    const member = members[draw(members.length)]!
    const signal = draw(2) === 0 ? 'SIGKILL' : 'SIGTERM'
    await member.stop(signal)
    member.start()
    return `${signal} for ${member.name}`
  }

  async finish(): Promise<Verdict> {
    await this.#producer.stop('SIGTERM')
    await markEnd(this.#stage, topic, partitions)
    this.#auditor.start()
    const acknowledged = recordsIn(this.#producer.events)
    const log = await readToEnd([this.#auditor], partitions)
    const lost = findLost(acknowledged, log)
    const violations: Record<string, string[]> = {
      'every send is acknowledged': findUnacknowledged(this.#producer.events),
      'every acknowledged record is in the log, at its offset': [
        ...lost,
        ...findMisplaced(acknowledged, log),
      ],
      'the log has no duplicates, and is in the order of sending': findRepeatedOrReordered(acknowledged, log),
    }
    const counts: Record<string, number> = { 'records acknowledged': acknowledged.length }
    for (const { protocol, members } of this.#groups) {
      const received = await readToEnd(members, partitions)
      const runs = members.flatMap(({ name, runs }) => runs.map(events => ({ member: name, events })))
      violations[`${protocol} protocol: the group receives every acknowledged record, and no other`] = [
        ...findLost(acknowledged, received),
        ...findMisplaced(acknowledged, received),
      ]
      violations[`${protocol} protocol: positions and committed offsets are consistent`] =
        findPositionViolations(runs)
      counts[`deliveries (${protocol})`] = received.length
      counts[`commits (${protocol})`] = countCommits(members)
    }
    violations['the nodes stop cleanly'] = await this.#stage.cluster.stop()
    return { violations, hasFoundLoss: lost.length > 0, counts }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients, this.#auditor].map(client => client.close()))
  }
}

function countCommits(members: readonly ToolProcess[]): number {
  return members.reduce((sum, { events }) => sum + commitsIn(events).length, 0)
}
