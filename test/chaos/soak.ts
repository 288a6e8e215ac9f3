/**
 * Plays rounds with every workload and every fault until the time is over, and checks that nothing grows.
 *
 * A restart would hide a leak. So the time is divided into stretches, and one node after the other keeps its
 * process for a whole stretch. It is still paused, cut off and slowed down, and it catches up the others.
 *
 *     the faults that restart all nodes ─► a copy in transactions ─► round ─► delete everything ─► measure
 *                                                                      ▲──────────────────────────────┘
 */
import { pathToFileURL } from 'node:url'
import { withTimeout } from '../../src/base/clock.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { deleteGroup, listGroups } from '../../src/client/groups.ts'
import { withClient } from '../support/clients/rotating-client.ts'
import { type Cluster, type ClusterNode, host, startAll } from '../support/harness/cluster/cluster.ts'
import type { Draw } from '../support/harness/draw.ts'
import { sleep, until } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { OBJECT_SETTINGS } from '../workloads/blobs/object-clients.ts'
import { ExactCopy } from './copy/exact-copy.ts'
import { faults, planFaults } from './faults.ts'
import { figures, findGrowth, growthOf, remoteFolder, type Sample, samplesMin, takeSample } from './growth.ts'
import { emptyMetadataHistory } from './metadata-history.ts'
import { untilReady } from './rollout.ts'
import { Round } from './round.ts'
import { TopicChurn } from './topic-churn.ts'

const faultsPerRound = 7
/** Time in which the nodes remove what was deleted. */
const calmMs = 8_000
/** Time in which the nodes must be ready after a failure, which a busy machine may have caused. */
const recoveryMs = 5 * 60_000
/** A client may wait for ever for a node that has a defect. */
const roundMsMax = 20 * 60_000

/** Returns settings with which caches are full and garbage is gone within a round, and not within days. */
export function soakSettings(folder: string): Record<string, string> {
  const all = (value: number, names: string[]) => Object.fromEntries(names.map(name => [name, `${value}`]))
  return {
    'remote.log.storage.system.enable': 'true',
    'loggerhead.remote.url': pathToFileURL(remoteFolder(folder)).href,
    'producer.id.expiration.ms': `${roundMsMax}`,
    'loggerhead.schemas.quota.bytes': `${8 << 20}`, // an eighth of it is the cache of prepared texts
    ...all(2_000, [
      'log.retention.check.interval.ms',
      'log.segment.delete.delay.ms',
      'loggerhead.remote.delete.delay.ms',
      'loggerhead.remote.upload.interval.ms',
    ]),
    ...all(1 << 20, [
      ...Object.keys(OBJECT_SETTINGS),
      'offsets.topic.segment.bytes',
      'share.coordinator.state.topic.segment.bytes',
      'transaction.state.log.segment.bytes',
      'loggerhead.blobs.memory.bytes',
      'loggerhead.kv.memory.bytes',
      'loggerhead.offsets.memory.bytes',
      'loggerhead.remote.cache.bytes',
      'loggerhead.tail.cache.bytes',
    ]),
  }
}

interface SoakOptions {
  readonly minutes: number
  /** How long one node keeps its process. */
  readonly stretchMinutes: number
  /** The names of the faults that are possible. */
  readonly names: readonly string[]
  /** Whether each stretch has a copy in transactions. */
  readonly copies: boolean
  readonly draw: Draw
  readonly report: Report
  readonly folder: string
}

export class Soak {
  readonly #cluster: Cluster
  readonly #options: SoakOptions
  readonly #table = [['node', 'minutes', 'rounds', 'failed', 'faults', ...figures]]
  #number = 0
  #failed = 0
  #faults = 0

  constructor(cluster: Cluster, options: SoakOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  /** Goes on after a round that has failed, as long as all nodes start. */
  async play(): Promise<void> {
    const { minutes, stretchMinutes, draw } = this.#options
    const { nodes } = this.#cluster
    const [beganMs, first] = [performance.now(), draw(nodes.length)]
    const stretches = Math.max(1, Math.floor(minutes / stretchMinutes))
    try {
      for (let count = 1; count <= stretches; count++) {
        const endMs = beganMs + (count * minutes * 60_000) / stretches
        while (performance.now() < endMs)
          await this.#playStretch(nodes[(first + count) % nodes.length]!, endMs)
      }
    } finally {
      console.log('        Each figure is the last one, with its growth. Sizes are in MiB.')
      for (const row of this.#table) console.log(`        | ${row.join(' | ')} |`)
    }
  }

  /** Ends early if the spared node ends by itself. */
  async #playStretch(spared: ClusterNode, endMs: number): Promise<void> {
    const { names, draw, report, folder } = this.#options
    const [firstRound, beganMs] = [this.#number, performance.now()]
    this.#failed = this.#faults = 0
    const restarting = names.filter(name => faults[name]!.restarts === 'all')
    await this.#playRound(planFaults(restarting, restarting.length, draw))
    if (this.#options.copies) await this.#playCopy()
    await this.#recover()
    const [samples, plan, pid]: [Sample[], string[], number] = [[], [], spared.pid]
    const others = names.filter(name => !restarting.includes(name))
    while (performance.now() < endMs && spared.pid === pid) {
      if (plan.length < faultsPerRound) plan.push(...planFaults(others, others.length, draw))
      await this.#playRound(plan.splice(0, faultsPerRound), spared)
      await this.#recover()
      if (spared.pid !== pid) break
      await this.#deleteAll().catch(this.#fail)
      await sleep(calmMs)
      const sample = await takeSample(spared, this.#cluster.nodes, folder)
      samples.push(sample)
      console.log(
        `        calm ${spared.name}: ${figures.map(one => `${one} ${sample[one].toFixed(1)}`).join(', ')}`,
      )
    }
    const promise = `memory, descriptors, timers and disk do not grow in ${samples.length} rounds of ${spared.name}`
    if (samples.length < samplesMin) report.skip(promise, `a trend needs ${samplesMin} rounds`)
    else report.judge(promise, findGrowth(samples))
    const counts = [
      spared.id,
      (performance.now() - beganMs) / 60_000,
      this.#number - firstRound,
      this.#failed,
    ]
    const cells = figures.map(one =>
      samples.length > 0 ? `${samples.at(-1)![one].toFixed(0)} (${growthOf(samples, one).toFixed(1)})` : '',
    )
    this.#table.push([...[...counts, this.#faults].map(count => count.toFixed(0)), ...cells])
  }

  async #playCopy(): Promise<void> {
    await this.#recover()
    await this.#cluster.stop()
    await new ExactCopy(this.#cluster, this.#number, this.#options).play().catch(this.#fail)
  }

  async #playRound(plan: readonly string[], spared?: ClusterNode): Promise<void> {
    if (plan.length === 0) return
    const { draw, report, folder } = this.#options
    await this.#recover()
    console.log(`round ${++this.#number}`)
    const stuck = Promise.withResolvers<never>()
    const recover = () => this.#recover().catch(stuck.reject)
    const round = new Round(this.#cluster, this.#number, { draw, report, soak: { spared, recover } })
    const playing = Promise.race([round.play(plan, folder).catch(this.#fail), stuck.promise])
    const late = () => new Error(`round ${this.#number} does not end`)
    const isGood = await withTimeout(nodeWorld().clock, roundMsMax, playing, late, 'round')
    this.#faults += round.faultLines.length
    if (isGood) return
    this.#failed++
    for (const line of round.faultLines) console.log(`        ${line}`)
  }

  /** Starts the nodes that do not run, and ends what a fault that has failed may have left. */
  async #recover(): Promise<void> {
    const { nodes, network } = this.#cluster
    network?.heal()
    for (const { disk } of nodes) {
      disk?.volume?.requireMounted()
      await disk?.free()
    }
    await startAll(nodes.filter(({ isRunning }) => !isRunning))
    for (const node of nodes) await untilReady(node, recoveryMs)
  }

  /** Deletes the topics, groups, subjects and keys. The store forgets their history. */
  async #deleteAll(): Promise<void> {
    const { nodes } = this.#cluster
    const addresses = nodes.map(({ port }) => ({ host, port }))
    const topics = new TopicChurn(addresses, { prefix: '', history: emptyMetadataHistory() })
    await topics.deleteAll().finally(() => topics.close())
    await withClient(addresses, async client => {
      for (const { group } of await listGroups(client)) await deleteGroup(client, group)
      // No setting of the broker makes the segments of this topic small.
      const small = { name: 'segment.bytes', operation: 'set', value: `${1 << 20}` } as const
      const refusal = await alterConfigs(client, { type: 'topic', name: '__push_state' }, [small])
      if (refusal) throw refusal
    })
    const { registryPort, storePort } = nodes[0]!
    for (const subject of await insist(registryPort, 'GET', '/subjects?deleted=true&subjectPrefix=:*:'))
      for (const query of ['', '?permanent=true'])
        await insist(registryPort, 'DELETE', `/subjects/${encodeURIComponent(subject)}${query}`)
    const everything = { key: btoa('\0'), range_end: btoa('\0') }
    const { header } = await insist(storePort, 'POST', '/v3/kv/deleterange', everything)
    await insist(storePort, 'POST', '/v3/kv/compaction', { revision: header.revision })
  }

  readonly #fail = (error: Error): false => {
    this.#options.report.fail(`round ${this.#number} ended early`, [String(error.stack)])
    return false
  }
}

/** Returns the JSON of the first response that does not ask for another attempt. */
function insist(port: number | undefined, method: string, path: string, input?: object) {
  const attempt = async () => {
    const request = { method, body: JSON.stringify(input), headers: { 'content-type': 'application/json' } }
    const response = await fetch(`http://${host}:${port}${path}`, request)
    const text = await response.text()
    return response.status < 500 && JSON.parse(text)
  }
  return until(`an answer to ${method} ${path}`, () => attempt().catch(() => false), 30_000, 200)
}
