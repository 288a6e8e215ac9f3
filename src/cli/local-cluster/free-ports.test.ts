import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { areFree, freePorts } from './free-ports.ts'

const events = { data() {}, drain() {}, close() {} }

test('ports are free unless a program listens on one of them', async () => {
  const { network, random } = nodeWorld()
  const ports = await freePorts({ network, random }, 3)
  expect(new Set(ports).size).toBe(3)
  expect(await areFree(network, ports)).toBe(true)
  const listener = await network.listen({ host: '127.0.0.1', port: ports[1]! }, () => events)
  expect(await areFree(network, ports)).toBe(false)
  await listener.close()
  expect(await areFree(network, ports)).toBe(true)
})

test('chosen ports are not ephemeral, so that no connection takes one before its node listens', async () => {
  expect(Math.max(...(await freePorts(nodeWorld(), 20)))).toBeLessThan(32_768)
})

test('a port in use is not chosen', async () => {
  const { network, random } = nodeWorld()
  const seed = random.u32()
  const choose = async () => (await freePorts({ network, random: new SeededRandom(seed) }, 1))[0]!
  const port = await choose()
  const listener = await network.listen({ host: '127.0.0.1', port }, () => events)
  expect(await choose()).not.toBe(port)
  await listener.close()
})
