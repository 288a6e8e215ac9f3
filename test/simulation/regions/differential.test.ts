/**
 * Sends the same random requests to a store with one region and to one with eight. Answers, errors and
 * watches must be the same, once each revision is replaced by its rank: the number of the last change at or
 * below it.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import type { Random } from '../../../src/base/random.ts'
import { KvError } from '../../../src/kv/errors.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import { SeededRandom } from '../../support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../../support/fixtures/simulated-cluster.ts'
import { byEffort } from '../../support/harness/effort.ts'
import { seedsOf } from '../../support/harness/seeds.ts'
import { ALL_KEYS, type Answer, type Change, includes, type Keys } from '../../workloads/kv/model.ts'
import { KEYS, RandomRequests } from '../../workloads/kv/random-requests.ts'
import { send, watch } from '../../workloads/kv/requests.ts'

const REQUESTS = 250
const BORDERS = ['b', 'c+', 'e', 'f', 'h', 'j', 'k']
/** The fields that hold a revision. */
const REVISIONS = ['revision', 'create', 'mod']

test.each(seedsOf(byEffort({ quick: 1, ci: 1, long: 300 }), [40323069]))(
  'eight regions answer as one region does (seed %i)',
  async seed => {
    const [one, eight] = [await play(seed, []), await play(seed, BORDERS)]
    for (const [index, line] of one.entries()) expect(eight[index], `line ${index}`).toEqual(line)
    expect(eight.length).toBe(one.length)
  },
)

/** Returns what the client has seen, with ranks in the place of revisions. */
async function play(seed: number, borders: readonly string[]): Promise<unknown[]> {
  let seen: unknown[] = []
  await SimulatedCluster.playOn({ brokers: 3, seed }, async cluster => {
    const stores = await Promise.all([...cluster.brokers.values()].map(({ context }) => context.store.open()))
    for (const key of borders) await stores[0]!.regions.split(Buffer.from(key))
    seen = await new Client(cluster, stores, new SeededRandom(seed)).run()
  })
  return seen
}

function hasPut({ previous, deleted, answers = [] }: Answer): boolean {
  return (previous !== undefined && deleted === undefined) || answers.some(hasPut)
}

class Client {
  readonly #cluster: SimulatedCluster
  readonly #stores: readonly KvStore[]
  readonly #requests: RandomRequests
  readonly #watches: { readonly keys: Keys; readonly changes: Change[] }[] = []
  #compacted = 0

  constructor(cluster: SimulatedCluster, stores: readonly KvStore[], random: Random) {
    this.#cluster = cluster
    this.#stores = stores
    this.#requests = new RandomRequests(random)
  }

  async run(): Promise<unknown[]> {
    const lines: unknown[] = []
    await this.#watch(ALL_KEYS, 0)
    for (let number = 0; number < REQUESTS; number++) {
      const step = this.#step(this.#requests.pick(this.#stores))
      lines.push(await step.catch(error => (error instanceof KvError ? error.error : Promise.reject(error))))
    }
    await this.#catchUp()
    const changed = [...new Set(this.#watches[0]!.changes.map(({ revision }) => revision))]
    const ranked = (name: string, value: unknown) =>
      REVISIONS.includes(name) ? changed.findLastIndex(revision => revision <= Number(value)) + 1 : value
    return JSON.parse(JSON.stringify([...lines, ...this.#watches.flatMap(({ changes }) => changes)], ranked))
  }

  async #step(store: KvStore): Promise<unknown> {
    const requests = this.#requests
    if (requests.oneIn(25)) {
      const lease = requests.leases.push(requests.leases.length + 1)
      await store.propose({ grant: { lease: BigInt(lease), ttl: 3_600 } })
      return send(store, requests.attachment(lease))
    }
    if (requests.oneIn(30)) return send(store, { revoke: requests.lease() })
    if (requests.oneIn(30)) {
      const start = requests.revision()
      return this.#watch(requests.keys(), start > this.#compacted && requests.oneIn(2) ? start : 0)
    }
    if (requests.oneIn(60)) {
      const revision = requests.revision()
      await this.#catchUp()
      const answer = { revision: await store.compact(revision) }
      this.#compacted = revision
      return answer
    }
    const request = requests.oneIn(3) ? requests.read() : requests.write()
    const reply = await send(
      store,
      'range' in request ? { range: { ...request.range, serializable: false } } : request,
    )
    if (hasPut(reply.answer)) requests.revisions.push(reply.revision)
    return {
      request: JSON.stringify(request, (name, value) => (/operand|minMod|revision/.test(name) ? 0 : value)),
      reply,
    }
  }

  async #watch(keys: Keys, start: number): Promise<string> {
    const deliveries = await watch(
      this.#requests.pick(this.#stores),
      keys,
      start,
      new AbortController().signal,
    )
    const changes: Change[] = []
    this.#watches.push({ keys, changes })
    void (async () => {
      for await (const delivery of deliveries) changes.push(...delivery.changes)
    })()
    return 'a watch begins'
  }

  /** Writes every key, and waits until all watches have delivered that. */
  async #catchUp(): Promise<void> {
    const success = KEYS.map(key => ({ put: { key, value: this.#requests.value() } }))
    const { revision } = await send(this.#stores[0]!, { txn: { compare: [], success, failure: [] } })
    const watches = this.#watches.filter(({ keys }) => KEYS.some(key => includes(keys, key)))
    await this.#cluster.until(() => watches.every(({ changes }) => changes.at(-1)?.revision === revision))
  }
}
