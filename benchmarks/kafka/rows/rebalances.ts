/**
 * Rows about consumer groups with `group.protocol=consumer`. Their times consist of waiting for heartbeats,
 * and hardly of CPU time. So one round that does not count is all their warm-up.
 */
import { freePort, sleep } from '../../../test/support/harness/process.ts'
import type { Broker, Recipe } from '../../brokers.ts'
import type { Must } from '../../finding.ts'
import { load } from '../../load.ts'
import { type Bench, contenders } from '../bench.ts'
import { HeartbeatGroup } from '../heartbeat-group.ts'
import { inTurn } from '../turns.ts'
import { runNodeClient } from './clients.ts'
import { figures, type Row } from './row.ts'

const topic = 'rebalances'
/** Loggerhead asks for frequent heartbeats until 3 s after a change. The next change must not profit. */
const CALM_MS = 4_000

const withinMs = (atMost: number): Must => ({ of: 'value', atMost })

/** Starts both brokers with a topic, and measures them in turn. */
async function measured<T>(
  bench: Bench,
  recipe: Recipe,
  partitions: number,
  run: (broker: Broker) => Promise<T>,
) {
  const sides = { kafka: await bench.fresh(contenders.kafka), ours: await bench.fresh(recipe) }
  for (const broker of Object.values(sides)) {
    await broker.start()
    await broker.createTopic(topic, partitions)
    // This load waits until the broker can coordinate groups.
    await load('group', broker)
    await run(broker)
  }
  return inTurn(bench, sides, run, { roundsFactor: 1 / 2 })
}

export const rebalance: Row = {
  id: 'rebalance',
  title: 'A consumer group with `group.protocol=consumer` and 400 partitions, until it is balanced',
  async measure(bench) {
    const samples = await measured(bench, contenders.ours, 400, async broker => {
      await using group = new HeartbeatGroup(broker, topic, 400)
      // A change may come at any moment between two heartbeats.
      const calm = () => sleep(CALM_MS).then(() => sleep(Math.random() * group.intervalMs))
      const all = await group.join(100)
      const more = await calm().then(() => group.join(1))
      return { all, more, fewer: await calm().then(() => group.leave()) }
    })
    const unit = 'ms'
    return [
      { what: '100 members join 1 ms apart', unit, ...figures(samples, it => it.all), must: withinMs(1_000) },
      { what: 'one more joins', unit, ...figures(samples, it => it.more), must: withinMs(1_500) },
      { what: 'one leaves', unit, ...figures(samples, it => it.fewer), must: withinMs(1_500) },
    ]
  },
}

export const twoConsumers: Row = {
  id: 'two-consumers',
  title:
    'A test starts two consumers of @platformatic/kafka with `group.protocol=consumer`: Loggerhead with `--dev`',
  async measure(bench) {
    const run = (broker: Broker) => runNodeClient<number>('two-consumers.mjs', broker.address, topic)
    const samples = await measured(bench, { kind: 'loggerhead', flags: ['--dev'] }, 2, run)
    return [
      { what: 'until both have records', unit: 'ms', ...figures(samples, ms => ms), must: withinMs(500) },
    ]
  },
}

export const largeGroup: Row = {
  id: 'large-group',
  title: '1,000 members with `group.protocol=consumer` join 1 ms apart, and share 10,000 partitions',
  async measure(bench) {
    const [members, partitions] = [1_000 * bench.options.scale, 10_000 * bench.options.scale]
    const port = await freePort()
    const recipe: Recipe = {
      kind: 'loggerhead',
      settings: { 'loggerhead.partitions.max': '20000' },
      nodeFlags: ['--import', import.meta.resolve(`../turn-meter.mjs?port=${port}`)],
    }
    const longestTurnMs = async ({ kind }: Broker) =>
      kind === 'kafka' ? Number.NaN : Number(await (await fetch(`http://127.0.0.1:${port}`)).text())
    const samples = await measured(bench, recipe, partitions, async broker => {
      await using group = new HeartbeatGroup(broker, topic, partitions)
      await longestTurnMs(broker) // forgets the turns until now
      return { balancedMs: await group.join(members), turnMs: await longestTurnMs(broker) }
    })
    const turns = figures({ ours: samples.ours }, ({ turnMs }) => turnMs)
    return [
      { what: 'until it is balanced', unit: 'ms', ...figures(samples, ({ balancedMs }) => balancedMs) },
      { what: 'longest turn of the event loop', unit: 'ms', ...turns, must: withinMs(50) },
    ]
  },
}
