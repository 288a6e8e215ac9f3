/** Runs Apache Kafka's tools on consumer groups and streams groups. Their members send single requests. */
import type { Tool } from '../../test/support/harness/kafka-jars.ts'
import { until } from '../../test/support/harness/process.ts'
import { Consumer, StreamsThread, settle, subtopology } from './raw-members.ts'
import { commit } from './raw-offsets.ts'
import { groupSuite } from './suite.ts'
import { runner } from './tool-runner.ts'

groupSuite('tools for the group protocols', scenario => {
  scenario('kafka-consumer-groups lists, describes, resets and deletes a consumer group', async admin => {
    const member = new Consumer(admin, 'one')
    let isMember = true
    // On a busy machine, the tools together take longer than the member's session.
    const staying = (name: Tool) => async (words: string) => {
      if (isMember) await member.send({ instanceId: 'instance' })
      return await runner(admin, name)(words)
    }
    const [run, list] = [staying('kafka-consumer-groups'), staying('kafka-groups')]
    await admin.createTopics({ a: 2 })
    await member.join({ instanceId: 'instance' })
    await commit(admin, member, { offset: 0 })
    return {
      listed: [await run('--list --type consumer --state stable'), await run('--list --type classic')],
      listedWithAllTypes: [
        await list('--list'),
        await list('--list --consumer'),
        await list('--list --streams'),
      ],
      offsets: await run('--describe --group GROUP --verbose'),
      members: await run('--describe --group GROUP --members --verbose'),
      state: await run('--describe --group GROUP --state --verbose'),
      resetTooEarly: await run('--reset-offsets --group GROUP --topic GROUP-a --to-earliest --execute'),
      left: await member.leave({ instanceId: 'instance' }).finally(() => (isMember = false)),
      reset: await run('--reset-offsets --group GROUP --topic GROUP-a --to-earliest --execute'),
      offsetsDeleted: await run('--delete-offsets --group GROUP --topic GROUP-a:0'),
      deleted: [await run('--delete --group GROUP'), await admin.listed()],
    }
  })

  scenario('kafka-streams-groups lists, describes, resets and deletes a streams group', async admin => {
    const run = runner(admin, 'kafka-streams-groups')
    const member = new StreamsThread(admin, 'one')
    const log = {
      name: admin.name('counts-changelog'),
      partitions: 0,
      replicationFactor: 0,
      topicConfigs: [],
    }
    const counting = subtopology('0', { sourceTopics: [admin.name('a')], stateChangelogTopics: [log] })
    await admin.createTopics({ a: 2 })
    await member.join({ topology: { epoch: 0, subtopologies: [counting] } })
    await settle(admin, member)
    await commit(admin, member, { offset: 0, partitions: [0, 1] })
    const answers = {
      listed: [await run('--list --state stable'), await runner(admin, 'kafka-groups')('--list --streams')],
      offsets: await run('--describe --group GROUP'),
      members: await run('--describe --group GROUP --members'),
      state: await run('--describe --group GROUP --state'),
      left: await member.leave().then(() => admin.listed()),
      reset: await run('--reset-offsets --group GROUP --input-topic GROUP-a --to-earliest --execute'),
      offsetsDeleted: await run('--delete-offsets --group GROUP --input-topic GROUP-a:0'),
      deleted: [await run('--delete --group GROUP --delete-all-internal-topics'), await admin.listed()],
    }
    await until(
      'the changelog to be deleted',
      async () => (await admin.partitionCount('counts-changelog')) === 0,
    )
    return answers
  })

  scenario('kafka-configs changes and describes the settings of a group', async admin => {
    const run = (words: string) =>
      runner(admin, 'kafka-configs')(`--entity-type groups --entity-name GROUP ${words}`)
    const name = 'consumer.session.timeout.ms'
    const whenItIs = (value: string) =>
      until(name, async () => (await admin.settings([name]))[name] === value)
    return {
      invalid: await run(`--alter --add-config ${name}=1`),
      added: [
        await run(`--alter --add-config ${name}=50000,streams.num.standby.replicas=1`),
        await whenItIs('50000'),
      ],
      described: await run('--describe'),
      deleted: [await run(`--alter --delete-config ${name}`), await whenItIs('45000')],
      rest: await run('--describe'),
    }
  })
})
