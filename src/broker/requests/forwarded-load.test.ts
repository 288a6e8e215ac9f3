/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { pause } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterClientQuotas } from '../../protocol/messages/alter-client-quotas.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'
import { askController, type ControllerCaller } from './forward.ts'
import { BUSY_RETRY_MS_MAX, CONTROLLER_BUSY, ForwardedLoad } from './forwarded-load.ts'
import { INTERNAL_PRINCIPAL } from './request-sender.ts'

/** About 100 kB. */
const topics = Array.from({ length: 400 }, (_, index) => ({
  name: String(index).padStart(240, 't'),
  numPartitions: 1,
  replicationFactor: 1,
  assignments: [],
  configs: [],
}))

test('requests that time out on another broker do not pile up on a slow controller', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('first', [[1]])
    const [controllerId, { context }] = [...cluster.brokers].find(
      ([, broker]) => broker.context.cluster.isController,
    )!
    const followerId = (controllerId % 3) + 1
    const { topicCreation } = context
    const create = topicCreation.create.bind(topicCreation)
    const recovered = Promise.withResolvers<void>()
    const begun = vi
      .spyOn(topicCreation, 'create')
      .mockImplementation((...args) => recovered.promise.then(() => create(...args)))
    const validate = async (timeoutMs: number) =>
      (await cluster.ask(followerId, CreateTopics, { topics, timeoutMs, validateOnly: true })).topics[0]!
        .errorCode

    for (let count = 0; count < 8; count++) expect(await validate(0)).toBe(ErrorCode.REQUEST_TIMED_OUT)
    expect(begun).toHaveBeenCalledTimes(3)

    const entity = [{ entityType: 'user', entityName: 'ann' }]
    const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: 1, remove: false }] }]
    const small = await cluster.ask(followerId, AlterClientQuotas, { entries, validateOnly: false })
    expect(small.entries).toMatchObject([{ errorCode: 0 }])
    const patient = validate(10_000)
    await cluster.pause(5_000)
    recovered.resolve()
    expect(await patient).toBe(0)
  }))

/** Sends requests that never end, and returns how many of them have begun. */
function begin(load: ForwardedLoad, flow: string, frameBytes: number, count = 1): number {
  let begun = 0
  const serve = () => new Promise(() => begun++)
  for (let sent = 0; sent < count; sent++) load.run(flow, frameBytes, false, serve).catch(() => {})
  return begun
}

test('one flow cannot keep the large request of another out', () => {
  const load = new ForwardedLoad(new ManualClock())
  expect(['flood', 'second', 'third'].map(flow => begin(load, flow, 1 << 20, 10))).toEqual([1, 1, 0])
})

test.each([2, 20])('a large request gets its turn among %i floods and a flow that has left', async floods => {
  const clock = new ManualClock()
  const load = new ForwardedLoad(clock)
  const begun = new Set<string>()
  let running = 0
  const send = (flow: string) =>
    load
      .run(flow, 1 << 20, false, async () => {
        begun.add(flow)
        running++
        await pause(clock, 100, 'serve')
        running--
      })
      .catch(() => {})
  for (let ms = 0; ms <= 5_000; ms += 50) {
    for (let flood = 0; flood < floods; flood++) void send(`flood ${flood}`)
    if (ms === 0) void send('gone')
    if (ms % BUSY_RETRY_MS_MAX === 0) void send('admin')
    expect(running).toBeLessThanOrEqual(2)
    await clock.advance(50)
  }
  expect(begun).toContain('admin')
})

test('each flow keeps a share of a busy controller, which shrinks to one small request', () => {
  const load = new ForwardedLoad(new ManualClock())
  for (const flow of ['a', 'b', 'c']) begin(load, flow, 10_000, 100)
  expect(begin(load, 'topics', 20_000)).toBe(1)
  expect(begin(load, 'producer ids', 50, 300)).toBe(300)
  for (let flow = 0; flow < 100; flow++) begin(load, String(flow), 4_000)
  expect(begin(load, 'extra', 20_000, 10)).toBe(1)
  expect(begin(load, 'late', 20_000)).toBe(0)
  expect(begin(load, 'late', 4_000, 10)).toBe(1)
})

test('a refused request is not sent again after its client has left', async () => {
  const clock = new ManualClock()
  const callController = vi.fn().mockRejectedValue(CONTROLLER_BUSY)
  const asker = { clock, cluster: { leaders: { callController } } } as unknown as ControllerCaller
  const session = { ...INTERNAL_PRINCIPAL, isClosed: false }
  const request = { topics: [], timeoutMs: 2 ** 31 - 1 }
  const outcome = askController(asker, CreateTopics, 5, session, null, request).catch(error => error.code)
  await clock.advance(1)
  session.isClosed = true
  await clock.advance(1_000)
  expect(callController).toHaveBeenCalledTimes(1)
  expect(await outcome).toBe(ErrorCode.REQUEST_TIMED_OUT)
})
