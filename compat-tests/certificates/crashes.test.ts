/** Kills brokers while they order, and counts what that costs the authority. */
import { describe, expect, test } from 'vitest'
import { goMissing } from '../../test/support/harness/go.ts'
import { sleep, until } from '../../test/support/harness/process.ts'
import { AcmeCluster, FIXED_NAMES, NAMES, nameOf } from './acme-cluster.ts'
import type { Step } from './pebble.ts'

const STEPS: Step[] = ['account', 'order', 'status', 'authorization', 'challenge', 'finalize', 'download']
const STARTS = 20
const RETRY_MS = 1_000

describe.skipIf(goMissing)('kill -9', { timeout: 600_000 }, () => {
  // Pebble has carried out the step, but the controller never learns that. With the question for ARI, the
  // certificate has just been committed.
  test.each([...STEPS, 'renewalInfo'])(
    'of the controller after the step %s costs no certificate',
    async step => {
      const cluster = await AcmeCluster.forTest({ settings: FIXED_NAMES })
      const { pebble } = cluster
      cluster.avoidController()
      pebble.onExchange = async exchange => {
        if (exchange.step !== step) return
        pebble.onExchange = () => {}
        await cluster.route(1)
        await cluster.node(await cluster.controller()).kill()
      }
      await cluster.start()
      await until('the kill', () => cluster.runningIds.length === 2, 90_000)
      const { serialNumber } = await cluster.whenServed(NAMES)
      await cluster.start()
      expect((await cluster.whenServed(NAMES)).serialNumber).toBe(serialNumber)
      await sleep(3 * RETRY_MS)
      // Only the answer to `order` has something that a successor cannot ask for again: the order's URL.
      expect(pebble.counts).toEqual({ accounts: 1, orders: step === 'order' ? 2 : 1, certificates: 1 })
    },
  )

  test('of a controller to which a name leads delays only this name', async () => {
    const cluster = await AcmeCluster.forTest({ settings: FIXED_NAMES })
    cluster.pebble.onExchange = async ({ step }) => {
      if (step !== 'status') return
      cluster.pebble.onExchange = () => {}
      await cluster.node(await cluster.controller()).kill()
    }
    await cluster.start()
    await until('the kill', () => cluster.runningIds.length === 2, 90_000)
    await cluster.whenServed(cluster.runningIds.map(nameOf))
    await cluster.start()
    await cluster.whenServed(NAMES)
    expect(cluster.pebble.counts.certificates).toBe(2)
  })

  test.each<[string, Step]>([
    ['loses each order', 'order'],
    ['loses each certificate', 'download'],
  ])(`of a single broker, ${STARTS} times, causes few orders if it %s`, async (_, fatal) => {
    const cluster = await AcmeCluster.forTest({ size: 1 })
    const { pebble } = cluster
    const node = cluster.node(1)
    pebble.onExchange = ({ step }) => step === fatal && node.kill()
    const began = Date.now()
    for (let start = 0; start < STARTS; start++) {
      await node.start().catch(error => expect(error.message).toMatch(/ended instead of starting/))
      await until('the kill', () => !node.isRunning, 2_000).catch(() => node.kill())
    }
    // The wait after an attempt doubles, and no start forgets it.
    const ordersMax = fatal === 'order' ? 1 + Math.log2(1 + (Date.now() - began) / RETRY_MS) : 1
    expect(pebble.exchangesOf(fatal).length).toBeGreaterThan(2)
    expect(pebble.counts.orders).toBeLessThanOrEqual(ordersMax)
    pebble.onExchange = () => {}
    // Another setting ends the wait.
    if (fatal === 'order') await cluster.configure(1, { 'loggerhead.acme.email': 'operator@example.com' })
    await cluster.start()
    await cluster.whenServed([nameOf(1)])
    expect(pebble.counts).toMatchObject({ accounts: 1, certificates: 1 })
  })
})
