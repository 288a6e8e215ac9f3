/**
 * Runs simulations of a cluster for some time, each with another seed, and reports what went wrong.
 *
 *     npm run simulate -- --minutes 10            continues after the last seed of the previous call
 *     npm run simulate -- --seed 17               repeats one run
 *     npm run simulate -- --seed 17 --faults=0,3  only with these faults of the run
 *     npm run simulate -- --seed 17 --faults=     without any faults
 *     npm run simulate -- --seed 1 --count 100    runs the seeds from 1 to 100
 *     npm run simulate -- --gossip falsified      with false gossip in every run; or `dropped`, with none
 *     npm run simulate -- --brokers 12            with brokers that join, observe, die and are removed
 *     npm run simulate -- --all                   with every workload at once
 *     npm run simulate -- --only workers          with a share group in every run, and no other clients
 *     npm run simulate -- --only store            the same with the key-value store; or `records`
 *     npm run simulate -- --only schemas          the same with the clients of the schema registry
 *     npm run simulate -- --only events           the same with the event bus: streams, webhooks, a mirror
 *     npm run simulate -- --only objects          the same with clients of S3
 *     npm run simulate -- --only volumes          the same with two machines that compete for a volume, over NBD
 *     npm run simulate -- --only files            the same with three machines that share a file system, over NFS
 *     npm run simulate -- --only tiers            tiering, compaction, transactions, queues and a restore, all at once
 *     npm run simulate -- --no-shrink             does not look for fewer faults with which a run fails
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { GOSSIP_FAULTS } from '../support/harness/simulation/gossip-faults.ts'
import { findFailure } from './failure.ts'
import type { Counts } from './workload.ts'

const { values } = parseArgs({
  allowNegative: true,
  options: {
    all: { type: 'boolean' },
    brokers: { type: 'string' },
    shrink: { type: 'boolean', default: true },
    minutes: { type: 'string' },
    seed: { type: 'string' },
    count: { type: 'string', default: '1' },
    faults: { type: 'string' },
    gossip: { type: 'string' },
    only: { type: 'string' },
    verbose: { type: 'boolean', default: false },
  },
})
/** The file with the last seed of the previous call. */
const LAST_SEED = join(tmpdir(), 'loggerhead-simulation-seed')
/** Tiered topics have runs of their own. One follows the run of each such seed. */
const TIERS_EVERY = 3
/** The workloads that can run alone. */
const ALONE = ['records', 'store', 'workers', 'schemas', 'events', 'objects', 'volumes', 'files', 'tiers']
const isNext = values.seed === undefined

function previousSeed(): number {
  try {
    return Number(readFileSync(LAST_SEED, 'utf8'))
  } catch {
    return 0
  }
}

const faults = values.faults?.split(',').filter(Boolean).map(Number)
const gossip = GOSSIP_FAULTS.find(fault => fault === values.gossip)
if (gossip !== values.gossip)
  throw new Error(`--gossip is ${values.gossip}; choose ${GOSSIP_FAULTS.join(' or ')}`)
const { only, all } = values
if (only !== undefined && !ALONE.includes(only))
  throw new Error(`--only is ${only}; choose ${ALONE.join(' or ')}`)
if (only && all) throw new Error('choose either --only or --all')
const brokers = values.brokers === undefined ? undefined : Number(values.brokers)
if (brokers !== undefined && !(Number.isInteger(brokers) && brokers >= 3))
  throw new Error(`--brokers is ${values.brokers}; choose a whole number from 3 on`)
if (only === 'tiers' && brokers) throw new Error('with --only tiers, the seed decides the number of brokers')
const first = isNext ? previousSeed() + 1 : Number(values.seed)
const last = isNext ? Infinity : first + Number(values.count) - 1
const begun = performance.now()
const minutes = Number(values.minutes ?? (isNext ? 1 : Infinity))
const minutesSoFar = () => (performance.now() - begun) / 60_000
const total = { passed: 0, failed: 0, events: 0 }
/** The counts of each run, by workload. */
const work = new Map<string, { seed: number; counts: Counts }[]>()

for (let seed = first; seed <= last && minutesSoFar() < minutes; seed++) {
  await simulate(seed, only)
  const isPlain = [only, all, brokers, faults, gossip].every(option => option === undefined)
  if (isPlain && seed % TIERS_EVERY === 0) await simulate(seed, 'tiers')
  if (isNext) writeFileSync(LAST_SEED, String(seed))
}

async function simulate(seed: number, only: string | undefined): Promise<void> {
  const usage = process.cpuUsage()
  const shrinks = values.shrink && faults === undefined
  const { report, events, counts } = await findFailure(seed, { faults, gossip, brokers, only, all, shrinks })
  total.events += events
  for (const [name, one] of Object.entries(counts))
    work.set(name, [...(work.get(name) ?? []), { seed, counts: one }])
  if (report === undefined) total.passed++
  else total.failed++
  if (report !== undefined) console.log(`FAILED ${report}`)
  else if (values.verbose)
    console.log(`seed ${seed}: ${events} events, ${(process.cpuUsage(usage).user / 1e6).toFixed(1)} s of CPU`)
}

for (const [name, runs] of work) {
  const sumOf = (key: string) => runs.reduce((sum, { counts }) => sum + counts[key]!, 0)
  const keys = Object.keys(runs[0]!.counts)
  const silent = runs.filter(({ counts }) => counts[keys[0]!] === 0).map(({ seed }) => seed)
  const sums = keys.map(key => `${key} ${sumOf(key)}`).join(', ')
  console.log(
    `${name} in ${runs.length} runs${silent.length > 0 ? `, SILENT in seeds ${silent}` : ''}: ${sums}`,
  )
}
const { passed, failed, events } = total
console.log(`${events} events in ${minutesSoFar().toFixed(1)} minutes, from seed ${first} on`)
console.log(`${passed} passed, ${failed} failed`)
process.exit(failed > 0 ? 1 : 0)
