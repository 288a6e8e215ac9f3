/** Runs Apache Kafka's tools on share groups. */

import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import type { Admin } from '../group-protocols/admin.ts'
import { groupSuite } from '../group-protocols/suite.ts'
import { runner } from '../group-protocols/tool-runner.ts'
import { createQueue, lag, offsets } from './queue.ts'
import { Member } from './raw-member.ts'
import { Worker } from './raw-worker.ts'

/** Runs a tool that reads records, and returns its lines. It needs a process of its own to close. */
async function read(admin: Admin, tool: string, words: string): Promise<string[]> {
  await ensureKafkaJars()
  const args = [
    '--bootstrap-server',
    admin.broker.bootstrap,
    ...words.replaceAll('GROUP', admin.group).split(' '),
  ]
  const output = await runOrThrow('java', javaArguments(`org.apache.kafka.tools.${tool}`, args), {
    timeoutMs: 120_000,
  })
  return output.trimEnd().split('\n')
}

groupSuite('tools for share groups', scenario => {
  scenario('kafka-share-groups lists, describes, resets and deletes a group', async admin => {
    await createQueue(admin, { partitions: 2, batches: [10] })
    const [member, worker] = [new Member(admin, 'one'), new Worker(admin, 'one')]
    let isMember = true
    // On a busy machine, the tools together take longer than the member's session.
    const run = async (words: string, tool: Parameters<typeof runner>[1] = 'kafka-share-groups') => {
      if (isMember) await member.send()
      return await runner(admin, tool)(words)
    }
    await member.join()
    await worker.take()
    await worker.ack('accept 3-4')
    return {
      listed: [await run('--list --state stable'), await run('--list --share', 'kafka-groups')],
      offsets: await run('--describe --group GROUP --verbose'),
      members: await run('--describe --group GROUP --members'),
      state: await run('--describe --group GROUP --state'),
      resetTooEarly: await run('--reset-offsets --group GROUP --topic GROUP-a --to-latest --execute'),
      left: await member.leave().finally(() => (isMember = false)),
      reset: [
        await run('--reset-offsets --group GROUP --topic GROUP-a --to-latest --execute'),
        await offsets(admin),
      ],
      offsetsDeleted: [await run('--delete-offsets --group GROUP --topic GROUP-a'), await offsets(admin)],
      deleted: [await run('--delete --group GROUP'), await admin.listed()],
    }
  })

  scenario('kafka-console-share-consumer releases a record, and then accepts all', async admin => {
    await createQueue(admin, { batches: [3] })
    const consume = (words: string) =>
      read(admin, 'consumer.ConsoleShareConsumer', `--group GROUP --topic GROUP-a ${words}`)
    return [
      await consume('--max-messages 1 --release --formatter-property print.delivery=true'),
      await consume('--max-messages 3'),
      await lag(admin),
    ]
  })

  scenario('kafka-share-consumer-perf-test reads a backlog', async admin => {
    await createQueue(admin, { batches: Array(10).fill(500) })
    const words = '--group GROUP --topic GROUP-a --num-records 5000 --timeout 60000'
    const [head, figures] = (await read(admin, 'ShareConsumerPerformance', words))
      .slice(-2)
      .map(line => line.split(', '))
    return figures![head!.indexOf('data.consumed.in.nMsg')]
  })

  scenario("Kafka's formatter reads the stored state", async admin => {
    await createQueue(admin)
    const formatter = 'org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter'
    const words = `--topic __share_group_state --from-beginning --max-messages 1 --formatter ${formatter}`
    const { key, value } = JSON.parse((await read(admin, 'consumer.ConsoleConsumer', words))[0]!)
    return { type: key.type, key: Object.keys(key.data), value: Object.keys(value.data) }
  })
})
