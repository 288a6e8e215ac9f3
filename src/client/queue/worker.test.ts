/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { LOCK_MS, playWorkers as play } from '../../../test/support/fixtures/worker-scene.ts'
import { configure } from '../../../test/workloads/topics.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { CreatePartitions } from '../../protocol/messages/create-partitions.ts'
import { DeleteGroups } from '../../protocol/messages/delete-groups.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { describeConfigs } from '../admin/configs.ts'
import { describeGroup } from '../groups.ts'
import type { ShareDelivery } from '../share/held-records.ts'
import { ShareConsumer } from '../share/share-consumer.ts'
import { alterShareOffsets } from '../share/share-offsets.ts'
import { configureShareGroup } from '../share/share-settings.ts'
import { prepareShareGroup } from '../share/share-start.ts'
import type { Job, JobError } from './job.ts'
import { startQueue } from './job-queue.ts'

const never = () => new Promise(() => {})

const numbers = (count: number) => Array.from({ length: count }, (_, index) => String(index))
const THREE_LEADERS = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
]

test('returning accepts a job, throwing and release have it delivered again, and reject ends it', () =>
  play(async fixture => {
    await fixture.add(['good', 'throws', 'released', 'rejected'])
    const cause = new Error('no answer')
    await using _worker = await fixture.work(job => {
      if (String(job.value) === 'rejected') job.reject()
      if (job.attempt > 1 || String(job.value) === 'good') return
      if (String(job.value) === 'released') return job.release()
      throw cause
    })
    await fixture.confirm(6)
    expect(fixture.confirmed.sort()).toEqual([
      'good accept',
      'rejected reject',
      'released accept',
      'released release',
      'throws accept',
      'throws release',
    ])
    expect(fixture.errors).toMatchObject([
      { code: 'failed', cause, message: 'job jobs-0@1, attempt 1: no answer' },
      { code: 'failed', job: { offset: 3 } },
      { code: 'given-up', cause, job: { offset: 3 } },
    ])
    expect(await fixture.lag()).toBe(0)
  }))

test('an error whose message is no text fails its job, and not the worker', () =>
  play(async fixture => {
    await fixture.add(['odd'])
    const cause = Object.assign(new Error(), { message: Object.create(null) })
    await using _worker = await fixture.work(job => {
      if (job.attempt === 1) throw cause
    })
    await fixture.confirm(2)
    expect(fixture.errors.map(({ message }) => message)).toEqual([
      'job jobs-0@0, attempt 1: the handler threw',
    ])
  }))

test('a worker locks no more jobs than it has places, so another worker gets the rest', () =>
  play(async (fixture, cluster) => {
    await fixture.add(numbers(10))
    await fixture.work(never, { concurrency: 3 }, 'stuck')
    await cluster.until(() => fixture.calls.length === 3)
    await fixture.work(() => {})
    await fixture.confirm(7, LOCK_MS / 2)
    expect(fixture.calls).toEqual(numbers(10).map(value => `${value}#1`))
  }))

test('a handler can destructure its job', () =>
  play(async fixture => {
    await fixture.add(['bad'])
    await fixture.work(({ reject }) => reject())
    await fixture.confirm(1)
    expect([fixture.confirmed, fixture.codes]).toEqual([['bad reject'], ['given-up']])
  }))

test('a queue refuses options in a second argument, as BullMQ has them', () =>
  play(async fixture => {
    await using queue = await startQueue(fixture.connect('producer'), 'jobs')
    // @ts-expect-error: only a program without types can do this
    await expect(queue.add({ value: 'a' }, { delay: 5_000 })).rejects.toThrow('such as { value, delayMs }')
    await expect(startQueue(fixture.connect('other'), 'a:b')).rejects.toThrow(
      'invalid topic name a:b: use at most 249 letters',
    )
  }))

test('a job keeps its lock for as long as it runs', () =>
  play(async (fixture, cluster) => {
    await fixture.add(['slow'])
    await fixture.work(() => cluster.pause(5 * LOCK_MS))
    await fixture.work(() => {}, {}, 'idle')
    await fixture.confirm(1)
    expect([fixture.calls, fixture.codes]).toEqual([['slow#1'], []])
  }))

test('a fetch that waits for more jobs hardly delays an acknowledgement', () =>
  play(async (fixture, cluster) => {
    await fixture.work(() => cluster.pause(40), { concurrency: 10 })
    await fixture.add(['a'])
    await cluster.until(() => fixture.calls.length === 1)
    await cluster.pause(150)
    expect(await fixture.lag()).toBe(0)
  }))

test('a job that hangs is aborted and released at its timeout, and its place is free again', () =>
  play(async fixture => {
    await fixture.add(['hangs'])
    const jobs: Job[] = []
    await fixture.work(job => jobs.push(job) === 1 && never(), { jobTimeoutMs: 3_000 })
    await fixture.confirm(2)
    expect(fixture.confirmed).toEqual(['hangs release', 'hangs accept'])
    expect(fixture.codes).toEqual(['timed-out'])
    expect(jobs.map(({ signal }) => signal.reason)).toEqual([fixture.errors[0], undefined])
  }))

test('a worker that is cut off aborts its job before another worker gets it, and its late result is ignored', () =>
  play(async (fixture, cluster) => {
    await fixture.add(['a'])
    const late = Promise.withResolvers<void>()
    let signal: AbortSignal | undefined
    await fixture.work(
      job => {
        signal = job.signal
        return late.promise
      },
      {},
      'far',
    )
    await cluster.until(() => signal !== undefined)
    cluster.simulation.network.cut('far', 'broker-1')
    let wasAborted = false
    await fixture.work(async job => {
      wasAborted = signal!.aborted
      cluster.simulation.network.heal()
      late.resolve()
      await cluster.pause(LOCK_MS)
      job.reject()
    })
    await fixture.confirm(1)
    expect([wasAborted, fixture.confirmed, fixture.codes]).toEqual([
      true,
      ['a reject'],
      ['lock-lost', 'given-up'],
    ])
  }))

test('a restart of the broker aborts running jobs, which keep their places, and the worker goes on', () =>
  play(async (fixture, cluster) => {
    await fixture.add(['a', 'b'])
    const first = Promise.withResolvers<void>()
    await fixture.work(() => first.promise)
    await cluster.until(() => fixture.calls.length === 1)
    cluster.hosts.get(1)!.kill()
    await cluster.until(() => fixture.errors.length === 2, 20_000)
    expect(fixture.codes).toEqual(['lock-lost', expect.stringContaining('broker-1:9092')])
    await cluster.start(1)
    await cluster.pause(3_000)
    expect(fixture.calls).toHaveLength(1)
    first.resolve()
    await fixture.confirm(2)
    expect(fixture.confirmed).toEqual(['a accept', 'b accept'])
  }))

test('a result that does not reach the broker is reported, and close does not wait for ever', () =>
  play(async (fixture, cluster) => {
    await fixture.add(['a'])
    const worker = await fixture.work(() => cluster.simulation.network.cut('worker', 'broker-1'), {
      closeTimeoutMs: 1_000,
    })
    await cluster.until(() => fixture.calls.length === 1)
    const beganMs = fixture.now
    await worker.close()
    expect(fixture.codes).toContain('unconfirmed')
    expect(fixture.now - beganMs).toBeLessThan(11_100)
  }))

test('close finishes the running jobs, takes no others, leaves the group and leaves no timer', () =>
  play(async (fixture, cluster) => {
    await fixture.add(numbers(5))
    const worker = await fixture.work(() => cluster.pause(2 * LOCK_MS), { concurrency: 2 })
    await cluster.until(() => fixture.calls.length === 2)
    await Promise.all([worker.close(), worker.close()])
    expect([fixture.confirmed, fixture.codes]).toEqual([['0 accept', '1 accept'], []])
    expect(await describeGroup(cluster.client, 'g')).toMatchObject({ state: 'Empty' })
    expect(fixture.hosts.get('worker')!.clock.timers).toBe(0)
    await fixture.work(() => {})
    await fixture.confirm(5)
    expect(fixture.calls).toEqual(numbers(5).map(value => `${value}#1`))
  }))

test('close releases a job that does not end in time', () =>
  play(async (fixture, cluster) => {
    await fixture.add(['hangs'])
    const worker = await fixture.work(never, { closeTimeoutMs: 1_000 })
    await cluster.until(() => fixture.calls.length === 1)
    await worker.close()
    expect([fixture.confirmed, fixture.codes]).toEqual([['hangs release'], ['closed']])
    expect((fixture.errors[0] as JobError).job.signal.aborted).toBe(true)
  }))

test('with from: end, a new group gets the jobs that are added after the worker has started', () =>
  play(async fixture => {
    await fixture.add(['old'])
    await (await fixture.work(() => {}, { from: 'end' })).close()
    await fixture.add(['new'])
    await fixture.work(() => {})
    await fixture.confirm(1)
    expect(fixture.calls).toEqual(['new#1'])
  }))

test('a member whose session has expired joins again', () =>
  play(async (fixture, cluster) => {
    await fixture.work(() => {}, { config: { 'share.session.timeout.ms': 6_000 } })
    cluster.simulation.network.cut('worker', 'broker-1')
    await cluster.pause(8_000)
    expect((await describeGroup(cluster.client, 'g')).members).toHaveLength(0)
    cluster.simulation.network.heal()
    await cluster.pause(10_000)
    expect((await describeGroup(cluster.client, 'g')).members).toHaveLength(1)
    await fixture.add(['a'])
    await fixture.confirm(1)
  }))

test.each([undefined, 'end'] as const)(
  'a worker with from: %s repeats no job if its group, which starts at the end, is deleted in its absence',
  from =>
    play(async (fixture, cluster) => {
      await alterShareOffsets(cluster.client, 'g', [{ topic: 'jobs', partition: 0, offset: 0 }])
      await fixture.work(() => {}, { from })
      await cluster.deleteTopic('jobs')
      await cluster.createTopic('jobs', [[1]])
      await fixture.add(['finished'])
      await fixture.confirm(1)
      cluster.simulation.network.cut('worker', 'broker-1')
      await cluster.pause(60_000)
      const { results } = await cluster.client.ask(DeleteGroups, { groupsNames: ['g'] })
      expect(results).toMatchObject([{ errorCode: 0 }])
      cluster.simulation.network.heal()
      await cluster.pause(30_000)
      await fixture.add(['new'])
      await fixture.confirm(2)
      expect(fixture.calls).toEqual(['finished#1', 'new#1'])
    }),
)

test('in a group that forbids renewals, a job is aborted when about half of its lock is over', () =>
  play(async (fixture, cluster) => {
    await fixture.add(['slow'])
    await fixture.work(never, { config: { 'share.renew.acknowledge.enable': false } })
    await cluster.pause(LOCK_MS / 4)
    expect(fixture.codes).toEqual([])
    await cluster.pause(LOCK_MS / 2)
    expect(fixture.codes).toEqual(['lock-lost'])
  }))

test('a topic that is created again keeps the changed settings, and does not wait for another topic', () =>
  play(async (fixture, cluster) => {
    const [group, limit] = [{ type: 'group', name: 'g' } as const, 'share.delivery.count.limit']
    await (await fixture.work(() => {})).close()
    await cluster.createTopic('other', [[3]])
    await fixture.work(() => {}, { topics: ['jobs', 'other'], config: { [limit]: 3 } })
    // Its session expires once, as after a reset.
    for (const nodeId of cluster.nodes) cluster.simulation.network.cut('worker', `broker-${nodeId}`)
    await cluster.pause(60_000)
    cluster.simulation.network.heal()
    await cluster.pause(20_000)
    await configure(cluster.client, 'group', 'g', { [limit]: 9 })
    await cluster.brokers.get(3)!.close()
    await cluster.pause(20_000)
    await cluster.deleteTopic('jobs')
    await cluster.createTopic('jobs', [[1, 2]])
    await fixture.add(['a'])
    await fixture.confirm(1, 8_000)
    expect(await describeConfigs(cluster.client, group, [limit])).toMatchObject([{ value: '9' }])
  }, THREE_LEADERS))

test.each(['died', 'gone silent', 'gone silent on an open connection'])(
  'a client changes the settings of a group after its controller has %s',
  how =>
    play(async (fixture, cluster) => {
      const { controllerId } = cluster.brokers.get(1)!.context.cluster
      const others = cluster.nodes.filter(nodeId => nodeId !== controllerId)
      const client = fixture.connect('worker', others)
      await client.refresh([])
      if (how.endsWith('connection')) await client.toController()
      if (how === 'died') await cluster.brokers.get(controllerId)!.close()
      else
        for (const host of ['worker', ...others.map(nodeId => `broker-${nodeId}`)])
          cluster.simulation.network.cut(host, `broker-${controllerId}`)
      await configureShareGroup(client, { group: 'g', topics: [], from: 'start' })
    }, THREE_LEADERS),
)

test('workers that start at once with different settings do not wait for each other', () =>
  play(async fixture => {
    const beganMs = fixture.now
    const limits = [3, 4].map(limit => ({ config: { 'share.delivery.count.limit': limit } }))
    await Promise.all(limits.map((options, index) => fixture.work(() => {}, options, `worker-${index}`)))
    expect(fixture.now - beganMs).toBeLessThan(2_000)
  }, THREE_LEADERS))

test('a member that has changed nothing waits for a slow leader, which may lack the change of another', () =>
  play(async (fixture, cluster) => {
    const settings = { group: 'g', topics: ['jobs'], from: 'start' } as const
    await configureShareGroup(cluster.client, settings)
    const client = fixture.connect('worker')
    await client.requireTopic('jobs')
    const slow = cluster.nodes.find(nodeId => nodeId !== client.view.controllerId)!
    cluster.simulation.network.cut('worker', `broker-${slow}`)
    const configured = configureShareGroup(client, settings).then(() => 'done')
    expect(await Promise.race([configured, cluster.pause(5_000)])).toBeUndefined()
    cluster.simulation.network.heal()
    await configured
  }, THREE_LEADERS))

test('a member whose topic is created again before it joins reads the new one from its start', () =>
  play(async (fixture, cluster) => {
    const client = fixture.connect('member')
    const start = { group: 'g', topics: ['jobs'], allowCreate: false }
    const topicIds = await prepareShareGroup(client, start)
    await cluster.deleteTopic('jobs')
    await cluster.createTopic('jobs', [[1]])
    await fixture.add(['a'])
    await client.refresh(['jobs'])
    const values: string[] = []
    const deliver = ({ record }: ShareDelivery) => void values.push(String(record.value))
    const consumer = new ShareConsumer(client, { ...start, deliver, lost() {}, failed() {} })
    consumer.request(1)
    await consumer.start(topicIds)
    await cluster.until(() => values.length > 0)
  }))

test('a worker starts although a leader is cut off from the others, and never hears of its settings', () =>
  play(async (fixture, cluster) => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const [cutOff, ...others] = cluster.nodes.toSorted(
      (a, b) => +(a === controllerId) - +(b === controllerId),
    )
    for (const nodeId of others) cluster.simulation.network.cut(`broker-${cutOff}`, `broker-${nodeId}`)
    await fixture.work(() => {})
  }, THREE_LEADERS))

test('leaders that move every few seconds are no trouble, but one partition without a leader is', () =>
  play(
    async (fixture, cluster) => {
      await fixture.work(() => {})
      for (const nodeId of [2, 1, 2, 1]) {
        const topics = [{ name: 'jobs', partitions: [{ partitionIndex: 0, replicas: [nodeId] }] }]
        await cluster.client.ask(AlterPartitionReassignments, { topics, timeoutMs: 5_000 })
        await cluster.pause(3_000)
      }
      expect(fixture.codes).toEqual([])
      cluster.hosts.get(3)!.kill()
      await cluster.until(() => fixture.errors.length > 0, 10_000)
    },
    [[1], [2], [3]],
  ))

test('an idle partition whose leader is back at once is no trouble when another one moves later', () =>
  play(
    async (fixture, cluster) => {
      const lead = async (partitionIndex: number, replicas: number[]) => {
        const topics = [{ name: 'jobs', partitions: [{ partitionIndex, replicas }] }]
        await cluster.client.askController(AlterPartitionReassignments, { topics, timeoutMs: 5_000 })
        await cluster.client.askController(ElectLeaders, {
          electionType: 0,
          topicPartitions: null,
          timeoutMs: 5_000,
        })
      }
      await fixture.work(() => {}, { concurrency: 10 })
      await cluster.pause(3_000)
      await lead(0, [2, 1, 3])
      await lead(0, [1, 2, 3])
      await cluster.pause(8_000)
      await lead(1, [3, 2, 1])
      await cluster.pause(8_000)
      expect(fixture.codes).toEqual([])
    },
    [...THREE_LEADERS, ...THREE_LEADERS],
  ))

test('a worker reports a deleted topic, and reads the next one with its name, and new partitions', () =>
  play(async (fixture, cluster) => {
    await fixture.work(() => {})
    await cluster.client.ask(DeleteTopics, {
      topics: [{ name: 'jobs', topicId: ZERO_UUID }],
      timeoutMs: 5_000,
    })
    await cluster.until(() => fixture.errors.length > 0)
    expect(fixture.codes).toEqual(['topic jobs: UNKNOWN_TOPIC_OR_PARTITION'])
    await cluster.createTopic('jobs', [[1]])
    await fixture.add(['a'])
    await fixture.confirm(1)
    const topics = [{ name: 'jobs', count: 2, assignments: null }]
    await cluster.client.ask(CreatePartitions, { topics, timeoutMs: 5_000, validateOnly: false })
    await fixture.add(['b'], 1)
    await fixture.confirm(2)
  }))

test(
  'a worker follows a partition to another broker, and aborts the job that it had',
  { tags: ['system'] },
  () =>
    play(
      async (fixture, cluster) => {
        await fixture.add(['a'], 0)
        let calls = 0
        await fixture.work(
          ({ signal }) => ++calls === 1 && new Promise(end => signal.addEventListener('abort', end)),
        )
        await cluster.until(() => calls === 1)
        const topics = [{ name: 'jobs', partitions: [{ partitionIndex: 0, replicas: [2, 3] }] }]
        await cluster.client.ask(AlterPartitionReassignments, { topics, timeoutMs: 5_000 })
        await fixture.confirm(1)
        expect([fixture.confirmed, fixture.codes, calls]).toEqual([['a accept'], ['lock-lost'], 2])
      },
      [[1], [1], [3]],
    ),
)

test.each([1, 8])(
  'with concurrency %i, idle leaders do not hold up the backlog of another',
  { tags: ['system'] },
  concurrency =>
    play(async (fixture, cluster) => {
      await fixture.add(numbers(20 * concurrency), 1)
      let [running, most] = [0, 0]
      await fixture.work(
        async () => {
          most = Math.max(most, ++running)
          await cluster.pause(50)
          running--
        },
        { concurrency },
      )
      await fixture.confirm(20 * concurrency, 3_000)
      expect(most).toBe(concurrency)
      await fixture.add(['other'], 2)
      await fixture.confirm(20 * concurrency + 1, 1_000)
    }, THREE_LEADERS),
)

test.each([1, 2, 3])(
  'no job is lost when broker %i dies, whatever it leads or coordinates',
  { tags: ['system'] },
  nodeId =>
    play(async (fixture, cluster) => {
      await fixture.add(numbers(60))
      const done = new Set<string>()
      const worker = await fixture.work(
        async ({ value }) => {
          await cluster.pause(50)
          done.add(String(value))
        },
        { concurrency: 6 },
      )
      await fixture.confirm(10)
      cluster.hosts.get(nodeId)!.kill()
      await cluster.until(() => done.size === 60)
      await cluster.pause(2 * LOCK_MS)
      await worker.close()
      expect(await fixture.lag()).toBe(0)
      expect(fixture.confirmed).toEqual([...new Set(fixture.confirmed)])
      expect(await describeGroup(cluster.client, 'g')).toMatchObject({ state: 'Empty' })
    }, THREE_LEADERS),
)

test.each([
  { fate: 'kills', replicas: [[1]], workers: 1, limit: 5 },
  { fate: 'kills', replicas: THREE_LEADERS, workers: 2, limit: 2 },
  { fate: 'freezes', replicas: THREE_LEADERS, workers: 1, limit: 3 },
])('a job that $fate its worker is given up alone: $workers workers, $limit attempts', example =>
  play(async (fixture, cluster) => {
    const { fate, replicas, workers, limit } = example
    for (const partition of replicas.keys())
      await fixture.add(
        numbers(60).filter(value => Number(value) % replicas.length === partition),
        partition,
      )
    const options = { concurrency: 20, config: { 'share.delivery.count.limit': limit } }
    let started = 0
    const start = () => {
      const name = `worker-${started++}`
      const handler = async ({ value }: Job) => {
        const host = fixture.hosts.get(name)!
        const isPoison = String(value) === '3'
        await new Promise<void>(resolve => host.clock.after(isPoison ? 100 : 200, resolve, 'job'))
        if (!isPoison) return
        if (fate === 'kills') host.kill()
        else host.cutPower()
        start()
        await never()
      }
      void fixture.work(handler, options, name)
    }
    while (started < workers) start()
    await fixture.confirm(59, 60_000)
    expect(new Set(fixture.confirmed).size).toBe(59)
    await cluster.until(() => started === workers + limit)
  }, example.replicas),
)

test.each([{ replicas: [[1]] }, { replicas: THREE_LEADERS }])(
  'jobs pass a suspect, which runs alone although the worker is never idle: $replicas.length leaders',
  ({ replicas }) =>
    play(async (fixture, cluster) => {
      const config = { 'share.delivery.count.limit': 2 }
      let isTaken = false
      const hang = () => {
        isTaken = true
        return never()
      }
      await fixture.add(['suspect'])
      await fixture.work(hang, { concurrency: 1, config }, 'dead')
      await cluster.until(() => isTaken)
      const running = new Set<string>()
      const besideSuspect = new Set<string>()
      const handler = async ({ value }: Job) => {
        const name = String(value)
        running.add(name)
        if (running.has('suspect')) for (const one of running) besideSuspect.add(one)
        await cluster.pause(name === 'long' ? 12_000 : 500)
        running.delete(name)
      }
      await fixture.add(['long'], replicas.length - 1)
      await fixture.work(handler, { concurrency: 5, config })
      await cluster.until(() => running.has('long'))
      fixture.hosts.get('dead')!.kill()
      await cluster.pause(100)
      await fixture.add(numbers(400))
      await cluster.until(() => !running.has('long'), 20_000)
      expect(fixture.confirmed.length).toBeGreaterThan(50)
      await cluster.until(() => besideSuspect.size > 0 && !running.has('suspect'), 10_000)
      expect([...besideSuspect]).toEqual(['suspect'])
    }, replicas),
)

test.each([{ replicas: [[1]] }, { replicas: THREE_LEADERS }])(
  'a suspect waits for a handler that has lost its lock but still runs: $replicas.length leaders',
  ({ replicas }) =>
    play(async (fixture, cluster) => {
      const config = { 'share.delivery.count.limit': 2 }
      const ending = Promise.withResolvers<void>()
      await fixture.add(['suspect', 'slow'], 0)
      await fixture.work(never, { config }, 'dead')
      await cluster.until(() => fixture.calls.length === 1)
      const isFirst = () => fixture.calls.length === 2
      await fixture.work(() => isFirst() && ending.promise, { concurrency: 5, config })
      await cluster.until(isFirst)
      fixture.hosts.get('dead')!.kill()
      await cluster.pause(200)
      const leader = cluster.leadersOf('jobs', 1)[0]!
      cluster.hosts.get(leader)!.kill()
      await cluster.start(leader)
      await cluster.until(() => fixture.confirmed.includes('slow accept'))
      await cluster.pause(1_000)
      expect(fixture.calls).not.toContain('suspect#2')
      ending.resolve()
      await cluster.until(() => fixture.confirmed.includes('suspect accept'))
    }, replicas),
)

test.each([{ replicas: [[1]] }, { replicas: THREE_LEADERS }])(
  'a job that has thrown does not lose its last attempt to the crash of another: $replicas.length leaders',
  ({ replicas }) =>
    play(async (fixture, cluster) => {
      const options = { concurrency: 5, config: { 'share.delivery.count.limit': 2 } }
      await fixture.add(['good'], 0)
      await fixture.work(
        () => (fixture.calls.length === 1 ? Promise.reject('busy') : never()),
        options,
        'dead',
      )
      await cluster.until(() => fixture.calls.includes('good#2'))
      await fixture.add(['poison'], replicas.length - 1)
      await cluster.until(() => fixture.calls.includes('poison#1'))
      fixture.hosts.get('dead')!.kill()
      await fixture.work(() => {}, options)
      await cluster.until(() => fixture.confirmed.includes('good accept'))
    }, replicas),
)

test.each([
  { fate: 'ends', withinMs: 1_000 },
  { fate: 'has hung for five minutes', withinMs: 300_000 },
])('a suspect waits until a handler that has timed out $fate', ({ fate, withinMs }) =>
  play(async (fixture, cluster) => {
    const options = { concurrency: 2, jobTimeoutMs: 1_000, config: { 'share.delivery.count.limit': 2 } }
    const ending = Promise.withResolvers<void>()
    await fixture.add(['slow', 'good'])
    await fixture.work(never, options, 'dead')
    await cluster.until(() => fixture.calls.length === 2)
    fixture.hosts.get('dead')!.kill()
    await fixture.work(({ value }) => String(value) === 'slow' && ending.promise, options)
    await cluster.pause(10_000)
    expect(fixture.calls.slice(2)).toEqual(['slow#2'])
    if (fate === 'ends') ending.resolve()
    await cluster.until(() => fixture.confirmed.includes('good accept'), withinMs)
  }),
)

test('a suspect stays alone when its worker gets a partition of a second leader', () =>
  play(
    async (fixture, cluster) => {
      const options = { concurrency: 5, config: { 'share.delivery.count.limit': 2 } }
      const ending = Promise.withResolvers<void>()
      await fixture.add(['suspect'])
      await fixture.work(never, options, 'dead')
      await cluster.until(() => fixture.calls.length === 1)
      await fixture.work(() => ending.promise, options)
      fixture.hosts.get('dead')!.kill()
      await cluster.until(() => fixture.calls.length === 2)
      const topics = [{ name: 'jobs', count: 2, assignments: [{ brokerIds: [1] }] }]
      await cluster.client.ask(CreatePartitions, { topics, timeoutMs: 5_000, validateOnly: false })
      await cluster.pause(1_000)
      await fixture.add(['other'], 1)
      await cluster.pause(10_000)
      expect(fixture.calls).toEqual(['suspect#1', 'suspect#2'])
      ending.resolve()
      await fixture.confirm(2)
    },
    [[3]],
  ))
