/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { ConfigResourceCode } from '../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { IncrementalAlterConfigs } from '../protocol/messages/incremental-alter-configs.ts'
import { Produce } from '../protocol/messages/produce.ts'
import { peerMethod } from '../protocol/peer-method.ts'
import { buildBatch } from '../protocol/record.ts'
import type { InternalTopic, StateMachine } from './internal-topic.ts'
import type { ReplayHandle, ReplicatedLog } from './replicated-log.ts'

const TOPIC = '__notes'
const NODES = [1, 2, 3]
/** Without access rules, a client on another machine may not change or delete the topic. */
const ADMINISTRATOR = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

/** A machine that notes what happens to it. */
class Notes implements StateMachine {
  readonly log: ReplicatedLog
  readonly replay: ReplayHandle
  readonly events: string[] = []
  readonly keys: string[] = []
  refused: string | undefined

  constructor(log: ReplicatedLog) {
    this.log = log
    this.replay = log.replay(({ key }) => {
      if (String(key) === this.refused) throw new Error(`cannot apply ${key}`)
      this.keys.push(String(key))
    })
  }

  lead = () => void this.events.push('lead')
  follow = () => void this.events.push('follow')
  close = () => void this.events.push('close')

  async add(...keys: string[]): Promise<void> {
    await this.replay.reach(await this.log.append(keys.map(key => ({ key: Buffer.from(key), value: null }))))
  }
}

function play(
  story: (cluster: SimulatedCluster) => Promise<void>,
  more: Partial<Pick<InternalTopic<Notes>, 'create' | 'open' | 'placement'>> = {},
) {
  const create = () => ({ partitions: 2, configs: { 'max.message.bytes': 10_000 } })
  const topic = {
    name: TOPIC,
    placement: 'every broker',
    create,
    open: async (log: ReplicatedLog) => new Notes(log),
    ...more,
  } as const
  const state = { ...topic, kind: 'internal topic', load: async () => topic } as const
  const service = { name: 'notes', settings: {}, state, load: async () => ({ open: () => ({}) }) }
  return SimulatedCluster.playWith([service], story, ADMINISTRATOR)
}

const machineOf = (cluster: SimulatedCluster, nodeId: number, partition = 0) =>
  cluster.brokers.get(nodeId)!.context.machines.of(TOPIC, partition) as Promise<Notes>
const allOf = (cluster: SimulatedCluster, partition = 0) =>
  Promise.all(NODES.map(nodeId => machineOf(cluster, nodeId, partition)))

test('all replicas apply the records of their partition in one order, although nobody asks them', () =>
  play(async cluster => {
    const [machines, others] = [await allOf(cluster), await allOf(cluster, 1)]
    await Promise.all(machines.map((machine, index) => machine.add(`a${index}`, `b${index}`)))
    await others[0]!.add('other')
    await cluster.pause(50)
    expect(machines[0]!.keys).toHaveLength(6)
    for (const { keys } of machines) expect(keys).toEqual(machines[0]!.keys)
    for (const { keys } of others) expect(keys).toEqual(['other'])
  }))

test('the machine that leads answers the calls of all, and another one takes over when its broker stops', () =>
  play(async cluster => {
    const machines = await allOf(cluster, 1)
    const method = peerMethod<string, string>('notes.lastEvent', { idempotency: 'read-only' })
    const routers = new Map(
      machines.map((notes, at) => [notes, cluster.brokers.get(at + 1)!.context.cluster.leaders]),
    )
    for (const [{ events }, router] of routers) router.handle(method, (_, text) => `${text} ${events.at(-1)}`)
    const call = (notes: Notes) =>
      routers.get(notes)!.call({ topic: TOPIC, index: 1 }, method, 'I', { timeoutMs: 5_000 })
    expect(await Promise.all(machines.map(call))).toEqual(['I lead', 'I lead', 'I lead'])
    const leader = cluster.leadersOf(TOPIC, 1)[1]!
    await cluster.brokers.get(leader)!.close()
    const [stopped] = machines.splice(leader - 1, 1)
    expect(stopped!.events.slice(-3)).toEqual(['lead', 'follow', 'close'])
    expect(await Promise.all(machines.map(call))).toEqual(['I lead', 'I lead'])
  }))

test('a broker that is cut off gets an error instead of an old state', () =>
  play(async cluster => {
    const machines = await allOf(cluster)
    const leader = cluster.leadersOf(TOPIC, 1)[0]!
    for (const nodeId of NODES) if (nodeId !== leader) cluster.hosts.get(nodeId)!.cutPower()
    await expect(machines[leader - 1]!.log.readIndex()).rejects.toMatchObject({
      error: 'LEADER_NOT_AVAILABLE',
    })
  }))

test('a record that cannot be applied is not skipped, and none is applied twice', () =>
  play(async cluster => {
    const machine = await machineOf(cluster, 1)
    machine.refused = 'b'
    await expect(machine.add('a', 'b')).rejects.toThrow('cannot apply b')
    await expect(machine.add('c')).rejects.toThrow('cannot apply b')
    machine.refused = undefined
    await machine.add('d')
    expect(machine.keys).toEqual(['a', 'b', 'c', 'd'])
  }))

test('a deleted topic closes its machines, and the next use begins with empty ones', () =>
  play(async cluster => {
    const old = await allOf(cluster)
    await old[0]!.add('old')
    await cluster.deleteTopic(TOPIC)
    await cluster.pause(1_000)
    for (const { events } of old) expect(events.filter(event => event === 'close')).toHaveLength(1)
    const machine = await machineOf(cluster, 2)
    await machine.add('new')
    expect(machine.keys).toEqual(['new'])
  }))

test('no machine stays open after its topic was deleted, not even on the leader', () => {
  const opened: Notes[] = []
  const open = async (log: ReplicatedLog) => opened[opened.push(new Notes(log)) - 1]!
  return play(
    async cluster => {
      await (await allOf(cluster))[0]!.add('old')
      await cluster.deleteTopic(TOPIC)
      await cluster.pause(1_000)
      expect(opened.filter(({ events }) => !events.includes('close'))).toHaveLength(0)
    },
    { open },
  )
})

test('a machine that cannot be opened leaves the broker running, and its next use tries again', () => {
  let isBroken = true
  const open = async (log: ReplicatedLog) => (isBroken ? Promise.reject(new Error('broken')) : new Notes(log))
  return play(
    async cluster => {
      await expect(machineOf(cluster, 1)).rejects.toThrow('broken')
      isBroken = false
      for (const machine of await allOf(cluster)) await machine.add('a')
    },
    { open },
  )
})

test('records above the limit of the topic are refused, and so is every producer', () =>
  play(async cluster => {
    const machine = await machineOf(cluster, 1)
    await expect(machine.add('x'.repeat(10_000))).rejects.toThrow('max.message.bytes for __notes is 10000')
    const connection = await cluster.client.toBroker(cluster.leadersOf(TOPIC, 1)[0]!)
    const records = buildBatch([{ key: Buffer.from('k'), value: null, timestamp: 0 }])
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    const { responses } = await connection.request(
      Produce,
      { acks: -1, timeoutMs: 1_000, topicData },
      { version: 9 },
    )
    expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
  }))

test('with replicas on some brokers, the others have no machine', () =>
  play(
    async cluster => {
      const outcomes = await Promise.allSettled(NODES.map(nodeId => machineOf(cluster, nodeId)))
      const errors = outcomes.flatMap(outcome => (outcome.status === 'rejected' ? outcome.reason.error : []))
      expect(errors).toEqual(['REPLICA_NOT_AVAILABLE'])
    },
    { placement: 'some brokers', create: () => ({ partitions: 1, replicationFactor: 2 }) },
  ))

test.each([
  ['delete', 'compact', 3],
  ['compact', 'delete', 2],
])(
  'a topic that is described with the policy %s keeps it, although it is changed to %s',
  (own, other, count) =>
    play(
      async cluster => {
        const machine = await machineOf(cluster, 1)
        const configs = [{ name: 'cleanup.policy', configOperation: 0, value: other }]
        const resources = [{ resourceType: ConfigResourceCode.TOPIC, resourceName: TOPIC, configs }]
        const { responses } = await cluster.ask(1, IncrementalAlterConfigs, {
          resources,
          validateOnly: false,
        })
        expect(responses[0]!.errorCode).toBe(ErrorCode.INVALID_CONFIG)
        // An earlier build has stored such changes.
        const { admin } = [...cluster.brokers.values()].find(({ context }) => context.cluster.isController)!
          .context.cluster
        await admin.alterConfigs(
          ConfigResourceCode.TOPIC,
          TOPIC,
          present => new Map(present).set('cleanup.policy', other),
          false,
        )
        for (const key of ['a', 'a', 'b']) {
          await machine.log.append([{ key: Buffer.from(key), value: Buffer.of(1) }])
          await cluster.pause(20_000)
        }
        const parts = await Array.fromAsync(machine.log.read(0), ({ entries }) => entries.length)
        expect(parts.reduce((sum, length) => sum + length)).toBe(count)
      },
      {
        create: () => ({
          partitions: 1,
          configs: { 'cleanup.policy': own, 'segment.ms': 1_000, 'min.cleanable.dirty.ratio': 0 },
        }),
      },
    ),
)

test('no client can create the topic, in whatever shape', () =>
  play(async cluster => {
    expect(await cluster.createTopic(TOPIC, [[1]])).toMatchObject({
      errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION,
    })
    expect(await allOf(cluster, 1)).toHaveLength(3)
  }))

test('a topic that the broker cannot create is unavailable, and no mistake of the caller', () =>
  play(
    async cluster => {
      await expect(machineOf(cluster, 1)).rejects.toMatchObject({ error: 'COORDINATOR_NOT_AVAILABLE' })
    },
    { placement: 'some brokers', create: () => ({ partitions: 1, replicationFactor: 4 }) },
  ))

test('a replay refuses a log that has lost its beginning, and retention is off even for builds without the topic', () =>
  play(async cluster => {
    await (await machineOf(cluster, 1)).add('a', 'b')
    const leader = cluster.leadersOf(TOPIC, 1)[0]!
    const { partitions, metadata } = cluster.brokers.get(leader)!.context.cluster
    expect(metadata.configsOf(ConfigResourceCode.TOPIC, TOPIC).get('retention.ms')).toBe('-1')
    await partitions.require(TOPIC, 0).deleteRecordsBefore(1, { ignoresPolicy: true })
    const { log } = await machineOf(cluster, leader)
    await expect(log.replay(() => {}).reach(2)).rejects.toThrow('has lost its records before offset 1')
  }))

test('a caller of a machine whose topic is deleted does not wait for a leader', () =>
  play(async cluster => {
    const { log } = await machineOf(cluster, 1)
    await cluster.deleteTopic(TOPIC)
    const began = cluster.client.clock.mono()
    await expect(log.readIndex()).rejects.toMatchObject({ error: 'LEADER_NOT_AVAILABLE' })
    expect(cluster.client.clock.mono() - began).toBeLessThan(100)
  }))
