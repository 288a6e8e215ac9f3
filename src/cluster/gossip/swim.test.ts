import { describe, expect, test } from 'vitest'
import { SwimNetwork } from '../../../test/support/fakes/swim-network.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { seedsOf } from '../../../test/support/harness/seeds.ts'
import { SwimScript } from '../../../test/support/harness/swim-script.ts'
import { describeTranscripts } from '../../../test/support/harness/transcript.ts'

describe('members that gossip', () => {
  describeTranscripts(new URL('./testdata/', import.meta.url), () => {
    const script = new SwimScript()
    return command => script.run(command)
  })
})

const seeds = seedsOf(byEffort({ quick: 1, ci: 10, long: 200 }))

/** Returns the members that any other one declares dead from now on. */
function watchDeaths(network: SwimNetwork): Set<number> {
  const buried = new Set<number>()
  network.onChange = (observer, nodeId) => {
    if (network.members.get(observer)!.find(nodeId)!.status === 'dead') buried.add(nodeId)
  }
  return buried
}

test.each([5, 50])('each of %i idle members sends two messages a second', size => {
  const network = new SwimNetwork(size, 1)
  network.run(10_000)
  expect(network.sent / size / 10).toBeCloseTo(2, 1)
})

test.each(seeds)(
  'with a fifth of the messages lost, all bury a hung member, and no other (seed %i)',
  seed => {
    const network = new SwimNetwork(20, seed)
    const buried = watchDeaths(network)
    network.loss = 0.2
    network.run(10_000)
    network.hung.add(7)
    network.run(60_000, () => network.seeing(7, 'dead').length === 19)
    expect([network.seeing(7, 'dead').length, [...buried]]).toEqual([19, [7]])
  },
)

test.each(seeds)('a member that runs only every two seconds gets nobody buried (seed %i)', seed => {
  const network = new SwimNetwork(10, seed)
  const buried = watchDeaths(network)
  network.turnMs.set(1, 2_000)
  network.run(60_000)
  expect([...buried].filter(nodeId => nodeId !== 1)).toEqual([])
})

test.each(seeds)('members that have all buried each other find together again (seed %i)', seed => {
  const network = new SwimNetwork(8, seed)
  const ids = [...network.members.keys()]
  const all = (status: 'alive' | 'dead') => ids.every(id => network.seeing(id, status).length === 7)
  network.loss = 1
  network.run(600_000, () => all('dead'))
  expect(all('dead')).toBe(true)
  network.loss = 0
  network.run(20_000, () => all('alive'))
  expect(all('alive')).toBe(true)
})
