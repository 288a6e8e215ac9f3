import { expect, test } from 'vitest'
import { MemoryBlobLog } from '../../../../test/support/fakes/memory-blob-log.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { byEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../../test/support/harness/seeds.ts'
import { ipPrefixOf } from '../../../base/ip-address.ts'
import { pick } from '../../../base/random.ts'
import { CommandError } from '../../../blob-log/blob-log.ts'
import { LEASE_MS, type VolumeClaim } from './attachment.ts'
import { volumeMachine } from './machine.ts'

const address = ipPrefixOf('::1')!

/** Takes steps such as `open a1`. That is the first connection of the holder `a`. */
async function createScript() {
  const log = new MemoryBlobLog(volumeMachine)
  await log.write('initialize', { size: 512, rules: [{ range: '::/0' }] })
  await log.write('snapshot', { name: 's' })
  const connections = new Map<string, VolumeClaim & { epoch: number }>()
  const steps: Record<string, (name: string, claim: VolumeClaim & { epoch: number }) => unknown> = {
    async open(name) {
      const { connection } = await log.write('open', { address, holder: name[0]! })
      if (connection === undefined) throw new CommandError('ReadOnly', '')
      connections.set(name, { address, holder: name[0]!, connection, epoch: -1 })
    },
    attach: async (_, claim) => Object.assign(claim, await log.write('attach', claim)),
    write: (_, claim) => log.write('write', { ...claim, offset: 0, data: Buffer.of(1) }),
    trim: (_, claim) => log.write('trim', { ...claim, first: 0, end: 0 }),
    renew: (_, claim) => log.write('renew', claim),
    detach: (_, claim) => log.write('detach', claim),
    release: how => log.write('release', { isForced: how === 'forced' }),
    rollback: () => log.write('rollback', { name: 's' }),
    restrict: () => log.write('configure', { rules: [{ range: '::/0', isReadOnly: true }] }),
    /** Lets a little more than half of a lease pass. */
    wait: () => (log.tenure = { ...log.tenure, ms: log.tenure.ms + LEASE_MS * 0.6 }),
    elect: () => (log.tenure = { term: log.tenure.term + 1, ms: 0 }),
  }
  const take = async (verb: string, name = '') => {
    try {
      await steps[verb]!(name, connections.get(name)!)
    } catch (error) {
      if (error instanceof CommandError) return error.code
      throw error
    }
    return undefined
  }
  return { take, connections }
}

// Each script begins when a1 has attached. A third word is the refusal of a step.
test.each([
  ['a write needs the newest epoch', 'open a2, write a1 StaleEpoch, trim a1 StaleEpoch, attach a1, write a1'],
  ['another holder only reads during the lease', 'wait, renew a1, wait, open b1 ReadOnly, write a1'],
  ['a goodbye ends the lease', 'detach a1, write a1 StaleEpoch, attach a1 Fenced, open b1, attach b1'],
  ['a holder that has said goodbye may return', 'detach a1, open b1, attach b1, detach b1, open a2'],
  ['a holder keeps the volume after its lease if nobody asks', 'wait, wait, write a1, renew a1'],
  ['a newer connection renews before it attaches', 'open a2, wait, renew a2, wait, open b1 ReadOnly'],
  ['only the holder renews', 'wait, wait, open b1, renew b1 Fenced, open a2, detach a1, renew a2 Fenced'],
  ['a new leader grants a whole lease', 'wait, elect, wait, open b1 ReadOnly, wait, open b1, attach b1'],
  ['a renewal in time keeps another holder out', 'wait, wait, open b1, renew a1, attach b1 Fenced'],
  [
    'a holder that has lost the volume stays out until it is released',
    'wait, wait, open b1, attach b1, write a1 StaleEpoch, attach a1 Fenced, renew a1 Fenced, detach a1, ' +
      'write b1, detach b1, open a2 Fenced, release, attach a1 Fenced, open a2, attach a2',
  ],
  [
    'a newer connection of the holder takes over at once, and the older one cannot end that',
    'open a2, attach a2, write a1 StaleEpoch, attach a1 Fenced, renew a1 Fenced, detach a1, write a2',
  ],
  [
    'a connection cannot attach if another holder has written since it was opened',
    'wait, wait, open b1, attach a1, write a1, detach a1, attach b1 Fenced, detach b1, open b2, attach b2',
  ],
  [
    'an operator can take the volume from its holder',
    'release forced, write a1 StaleEpoch, open a2 Fenced, open b1, attach b1',
  ],
  [
    'a rollback waits for the holder, and no earlier connection writes after it',
    'rollback s InUse, open a2, detach a1, rollback s, attach a2 Fenced, open a3 Fenced, release, open a3, attach a3',
  ],
  [
    'a holder that has never written stays out if it has missed a write, until it is released',
    'detach a1, open b1, open a2, attach a2, detach a2, open b2 Fenced, release, open b2, attach b2',
  ],
  ['a holder that has missed nothing may reconnect', 'detach a1, open b1, open a2, open b2, attach b2'],
  [
    'a late goodbye does not speak for the next connection',
    'open a2, detach a1, open b1, attach b1, detach b1, open a3 Fenced',
  ],
  [
    'a forced release fences no idle holder, until the next write',
    'wait, wait, open b1, release forced, open b2, open c1, attach c1, detach c1, open b3 Fenced',
  ],
  [
    'a new address list applies to an attached connection',
    'restrict, write a1 AccessDenied, renew a1 AccessDenied, attach a1 AccessDenied, open a2 ReadOnly',
  ],
])('%s', async (_, script) => {
  const { take } = await createScript()
  for (const step of `open a1, attach a1, ${script}`.split(', ')) {
    const [verb, name, refusal] = step.split(' ')
    expect(await take(verb!, name), step).toBe(refusal)
  }
})

test('in any order of steps, a connection writes only if it has missed no change by somebody else', () =>
  forEachSeed(byEffort({ quick: 4, ci: 40, long: 20_000 }), async seed => {
    const random = new SeededRandom(seed)
    const { take, connections } = await createScript()
    const verbs = 'open open attach attach attach write write write renew detach wait wait'.split(' ')
    /** The connections that must never write again. */
    const stale = new Set<string>()
    for (let step = 0; step < 200; step++) {
      const verb =
        random.below(12) === 0 ? pick(random, ['elect', 'release', 'rollback']) : pick(random, verbs)
      const names = [...connections.keys()]
      const name = verb === 'open' ? pick(random, [...'abc']) + step : pick(random, names.slice(-4))
      if (!name || (await take(verb, verb === 'release' ? pick(random, ['forced', '']) : name))) continue
      if (verb === 'write') expect([...stale], `step ${step}`).not.toContain(name)
      for (const [at, other] of names.entries()) {
        const isOvertaken = other[0] !== name[0] || at < names.indexOf(name)
        if (verb === 'rollback' || (verb === 'write' && isOvertaken)) stale.add(other)
      }
    }
  }))
