import { expect, onTestFinished, test, vi } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { VIEWS } from './views.ts'

const insightOf = (cluster: SimulatedCluster) => cluster.brokers.get(1)!.introspection

/** Returns why each broker is silent, and how long the answers took. */
async function pingAll(cluster: SimulatedCluster, timeoutMs?: number) {
  const start = cluster.client.clock.mono()
  const answers = await insightOf(cluster).askAll('ping', undefined, timeoutMs)
  return { silences: answers.map(({ silence }) => silence), tookMs: cluster.client.clock.mono() - start }
}

test('brokers answer without a majority, and the stopped ones are named', () =>
  SimulatedCluster.play(async cluster => {
    expect(await insightOf(cluster).askAll('ping', undefined)).toEqual(
      [1, 2, 3].map(nodeId => ({ nodeId, value: null })),
    )
    for (const nodeId of [2, 3]) cluster.hosts.get(nodeId)!.cutPower()
    await cluster.pause(10_000)
    expect(await pingAll(cluster)).toEqual({ silences: [undefined, 'down', 'down'], tookMs: 0 })
  }))

test('only the first question waits for a frozen broker, and it is asked again when it goes on', () =>
  SimulatedCluster.play(async cluster => {
    cluster.hosts.get(3)!.clock.pause()
    expect(await pingAll(cluster, 100)).toMatchObject({ silences: [undefined, undefined, 'timeout'] })
    const again = await pingAll(cluster, 100)
    expect(again.silences).toEqual([undefined, undefined, 'timeout'])
    expect(again.tookMs).toBeLessThan(50)
    cluster.hosts.get(3)!.clock.resume()
    await cluster.pause(50)
    expect((await pingAll(cluster)).silences).toEqual([undefined, undefined, undefined])
  }))

test('a view that refuses, is too large or is unknown has a reason in place of its value', () =>
  SimulatedCluster.play(async cluster => {
    const ping = vi.spyOn(VIEWS, 'ping')
    onTestFinished(() => ping.mockRestore())
    const ask = (view = 'ping') => insightOf(cluster).ask(2, view as 'ping', undefined)
    ping.mockRejectedValueOnce(new KafkaError('INVALID_REQUEST', 'not now'))
    expect(await ask()).toEqual({ nodeId: 2, silence: 'failed', message: 'not now' })
    ping.mockReturnValueOnce('x'.repeat(1 << 20) as never)
    expect(await ask()).toMatchObject({
      silence: 'failed',
      message: 'Broker 2 failed because of a bug: see its log.',
    })
    expect(await ask('constructor')).toMatchObject({ silence: 'level' })
  }))
