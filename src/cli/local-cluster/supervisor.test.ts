import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { type Logger, silentLogger } from '../../base/logger.ts'
import { type BrokerAction, FAULT_LIFETIME_MS, Outages } from '../../services/outages.ts'
import { type NodeReports, Supervisor } from './supervisor.ts'

/** The process of a node, which ends only when the test says so. */
class FakeNode {
  readonly reports: NodeReports
  readonly ended: Promise<{ code: number | null; signal: string | null }>
  end!: (code: number | null, signal?: string | null) => void
  stops = 0
  kills = 0
  isFrozen = false

  constructor(reports: NodeReports) {
    this.reports = reports
    this.ended = new Promise(resolve => {
      this.end = (code, signal = null) => resolve({ code, signal })
    })
  }

  beReady(port: number): void {
    this.reports.ready({ listeners: [{ host: '127.0.0.1', port }], http: [], ports: {} })
  }

  stop(): void {
    this.stops++
    this.end(0)
  }

  setFrozen(isFrozen: boolean): void {
    this.isFrozen = isFrozen
  }

  kill(): void {
    this.kills++
  }
}

function supervise(nodeIds: readonly number[] = [1, 2, 3]) {
  const clock = new ManualClock()
  const log: string[] = []
  const write = (_fields: object, text: string) => void log.push(text)
  const logger: Logger = { ...silentLogger, info: write, warn: write }
  /** All processes of each node, the latest one last. */
  const processes = new Map<number, FakeNode[]>(nodeIds.map(id => [id, []]))
  const startNode = (nodeId: number, reports: NodeReports) => {
    const node = new FakeNode(reports)
    processes.get(nodeId)!.push(node)
    return node
  }
  const supervisor = new Supervisor({ nodeIds, startNode, clock, logger })
  const node = (nodeId: number) => processes.get(nodeId)!.at(-1)!
  const starts = (nodeId: number) => processes.get(nodeId)!.length
  return { supervisor, clock, log, node, starts }
}

test('the cluster is ready when all nodes are, in whatever order', async () => {
  const { supervisor, clock, node } = supervise()
  let isReady = false
  void supervisor.ready.then(() => {
    isReady = true
  })
  node(3).beReady(9094)
  node(1).beReady(9092)
  await clock.settle()
  expect(isReady).toBe(false)
  node(2).beReady(9093)
  const places = await supervisor.ready
  expect(places.map(({ listeners }) => listeners[0]!.port)).toEqual([9092, 9093, 9094])
})

test('a node that dies is started again, after a pause that grows while it keeps dying', async () => {
  const { clock, log, node, starts } = supervise([1])
  node(1).beReady(9092)
  node(1).end(null, 'SIGKILL')
  await clock.settle()
  expect(log).toEqual(['node 1 exited (SIGKILL); restarting it in 0.5 s'])
  await clock.advance(499)
  expect(starts(1)).toBe(1)
  await clock.advance(1)
  expect(starts(1)).toBe(2)
  node(1).end(1)
  await clock.advance(999)
  expect(starts(1)).toBe(2)
  await clock.advance(1)
  expect(starts(1)).toBe(3)
  node(1).beReady(9092)
  expect(log.slice(1)).toEqual(['node 1 exited (exit code 1); restarting it in 1 s', 'node 1 is ready again'])
  await clock.advance(60_001)
  node(1).end(null, 'SIGSEGV')
  await clock.settle()
  expect(log.at(-1), 'it has run for long').toBe('node 1 exited (SIGSEGV); restarting it in 0.5 s')
})

test('a node that refuses to start ends the start of the cluster, with its reason', async () => {
  const { supervisor, clock, log, node, starts } = supervise()
  node(1).beReady(9092)
  node(2).reports.complain('loggerhead: 127.0.0.1:9093 is in use')
  node(2).end(1)
  expect(await supervisor.refused).toEqual({
    lines: ['loggerhead: 127.0.0.1:9093 is in use'],
    exitCode: 1,
  })
  await supervisor.stop()
  await clock.advance(60_000)
  expect([1, 2, 3].map(starts)).toEqual([1, 1, 1])
  expect([node(1).stops, node(3).stops]).toEqual([1, 1])
  expect(log).toEqual([])
})

test('a node that cannot start again does not end a cluster that runs', async () => {
  const { clock, log, node, starts } = supervise([1, 2])
  for (const id of [1, 2]) node(id).beReady(9091 + id)
  node(2).end(null, 'SIGKILL')
  await clock.advance(500)
  node(2).reports.complain('loggerhead: 127.0.0.1:9093 is in use')
  node(2).end(1)
  await clock.advance(1_000)
  expect(log).toContain('node 2: loggerhead: 127.0.0.1:9093 is in use')
  expect([1, 2].map(starts)).toEqual([1, 3])
  expect(node(1).stops).toBe(0)
})

test('stopping ends a pause, and starts nothing again', async () => {
  const { supervisor, clock, node, starts } = supervise([1, 2])
  node(1).end(null, 'SIGKILL')
  await clock.settle()
  await supervisor.stop()
  await clock.advance(60_000)
  expect([1, 2].map(starts)).toEqual([1, 1])
  expect(node(2).stops).toBe(1)
  expect(clock.timers).toBe(0)
})

test('killing ends all processes at once', () => {
  const { supervisor, node } = supervise([1, 2])
  supervisor.kill()
  expect([node(1).kills, node(2).kills]).toEqual([1, 1])
})

/** Returns three nodes that are ready, with the console's control over them. */
function withOutages() {
  const fixture = supervise()
  const { supervisor, clock, node } = fixture
  for (const id of [1, 2, 3]) node(id).beReady(9091 + id)
  const outages = new Outages(clock, () => [1, 2, 3].map(id => supervisor.controlled(id)))
  const act = (action: BrokerAction, nodeId: number, delayMs = 0) =>
    outages.request({ nodeId, action, delayMs })
  return { ...fixture, outages, act, states: async () => (await outages.list()).map(({ state }) => state) }
}

test('a node that the console has killed or frozen comes back after five minutes, and no earlier', async () => {
  const { act, clock, node, starts, states } = withOutages()
  await act('kill', 1)
  node(1).end(null, 'SIGKILL')
  await act('freeze', 2)
  await clock.advance(FAULT_LIFETIME_MS - 1)
  expect([node(1).kills, starts(1), node(2).isFrozen]).toEqual([1, 1, true])
  expect(await states()).toEqual(['down', 'frozen', 'running'])
  await clock.advance(1)
  expect([starts(1), node(2).isFrozen]).toEqual([2, false])
  expect(await states()).toEqual(['starting', 'running', 'running'])
})

test('a restart stops a node gracefully, and starts it at once', async () => {
  const { act, clock, node, starts, log } = withOutages()
  const first = node(1)
  await act('restart', 1)
  await clock.advance(0)
  expect([first.stops, starts(1), log]).toEqual([1, 2, []])
})

test('the last node keeps running, even if two actions wait at the same time', async () => {
  const { act, clock, states } = withOutages()
  await act('freeze', 1)
  await Promise.all([act('freeze', 2, 300), act('freeze', 3, 300)])
  await clock.advance(300)
  expect(await states()).toEqual(['frozen', 'frozen', 'running'])
  await expect(act('kill', 3)).rejects.toThrow('broker 3 is the last one running')
  await expect(act('start', 1)).rejects.toThrow('cannot start broker 1, because it is frozen')
})

test('a stop does not wait for the end of an outage', async () => {
  const { act, clock, node, outages, starts, supervisor } = withOutages()
  await act('kill', 1)
  node(1).end(null, 'SIGKILL')
  await act('freeze', 2)
  await clock.advance(0)
  outages.clear()
  await supervisor.stop()
  expect([starts(1), node(2).isFrozen, clock.timers]).toEqual([1, false, 0])
})
