/** Runs Kafka Streams with `group.protocol=streams`. In each scenario, every word must be counted once. */
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { countWhileKilled, countWords, type Instance, type View } from '../transactions/word-count.ts'
import type { Admin } from './admin.ts'
import { groupSuite } from './suite.ts'

const START_MS = 240_000
const protocol = { 'group.protocol': 'streams' }
const serving = (host: string) => ({ ...protocol, 'application.server': `${host}:1` })

/** Waits until the view of an instance meets a condition, and returns it. */
const viewOf = (instance: Instance, condition: (view: View) => boolean) =>
  until(
    'the view of an instance',
    () => instance.view().then(view => view && condition(view) && view),
    START_MS,
    200,
  )

/** Waits for a stable group of two members. Returns the partitions of the store that each one has. */
async function assignedByBroker(admin: Admin): Promise<View['instances']> {
  const isShared = async () => {
    const { groupState, members } = await admin.streamsGroup()
    return groupState === 'Stable' && members.length === 2 && members
  }
  const counting = (tasks: readonly { subtopologyId: string; partitions: readonly number[] }[]) =>
    tasks.find(({ subtopologyId }) => subtopologyId === '1')?.partitions.toSorted() ?? []
  return Object.fromEntries(
    (await until('two instances', isShared, START_MS, 200)).map(({ userEndpoint, assignment }) => [
      userEndpoint!.host,
      { active: counting(assignment.activeTasks), standby: counting(assignment.standbyTasks) },
    ]),
  )
}

async function internalTopics(admin: Admin) {
  const names = ['cleanup.policy', 'retention.ms', 'segment.bytes', 'message.timestamp.type']
  const describe = async (topic: string) => ({
    partitions: await admin.partitionCount(topic),
    ...(await admin.settings(names, topic)),
  })
  return { changelog: await describe('counts-changelog'), repartition: await describe('counts-repartition') }
}

/** Returns the nodes of the topology, as the application has described them to the broker. */
async function describedTopology(admin: Admin) {
  const { subtopologies } = await until('the description', async () => {
    return (await admin.streamsGroup({ includeTopologyDescription: true })).topologyDescription
  })
  return subtopologies.flatMap(({ nodes }) => nodes.map(({ name }) => name)).sort()
}

groupSuite('streams protocol', scenario => {
  scenario('creates its internal topics, and counts each word once although it is killed', async admin => {
    // The tasks of a killed instance are free when its session ends.
    await admin.configure({ 'streams.session.timeout.ms': '4000', 'streams.heartbeat.interval.ms': '500' })
    await countWhileKilled(admin.broker.bootstrap, admin.group, 1, protocol)
    return { topics: await internalTopics(admin), nodes: await describedTopology(admin) }
  })

  scenario('shares tasks and standby tasks, and finds the instance that has a key', async admin => {
    // The static member must be back before its session ends.
    await admin.configure({ 'streams.num.standby.replicas': '1', 'streams.session.timeout.ms': '60000' })
    return countWords(admin.broker.bootstrap, admin.group, async ({ start, progress }) => {
      const staticTwo = { ...serving('two'), 'group.instance.id': 'two' }
      const [one, two] = [start('one', serving('one')), start('two', staticTwo)]
      const instances = await assignedByBroker(admin)
      expect(instances.two).toEqual({ active: instances.one!.standby, standby: instances.one!.active })
      await progress()
      for (const [host, instance] of Object.entries({ one, two }))
        await viewOf(
          instance,
          it => isDeepStrictEqual(it.instances, instances) && it.hasCount === (it.owner === host),
        )
      const shared = await admin.listed()

      await two.close()
      const restarted = start('two', staticTwo)
      await viewOf(restarted, view => Object.keys(view.instances).length === 2)
      expect(await assignedByBroker(admin), 'each task stays where it was').toEqual(instances)
      await progress()

      await one.close()
      const alone = await viewOf(restarted, view => view.hasCount && !view.instances.one)
      await progress()
      return { shared, alone }
    })
  })
})
