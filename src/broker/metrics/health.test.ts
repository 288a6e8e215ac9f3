import { expect, test } from 'vitest'
import { type HealthParts, healthChecksOf } from './health.ts'

const whole: HealthParts = {
  server: { isListening: true },
  directories: [
    { root: '/a', isOffline: false },
    { root: '/b', isOffline: false },
  ],
  groups: { runtime: { isLoading: false } },
  clusterHealth: undefined,
}

const failing = (parts: Partial<HealthParts>) =>
  healthChecksOf({ ...whole, ...parts }).filter(({ ok }) => !ok)

test('a working broker meets all conditions', () => {
  expect(failing({})).toEqual([])
})

test.each<[string, Partial<HealthParts>, string]>([
  ['listeners', { server: { isListening: false } }, 'not accepting connections'],
  [
    'log directories',
    { directories: [whole.directories[0]!, { root: '/b', isOffline: true }] },
    'offline: /b',
  ],
  ['group coordinator', { groups: { runtime: { isLoading: true } } }, 'groups are being loaded'],
])('reports the problem with the %s', (name, parts, reason) => {
  expect(failing(parts)).toEqual([{ name, ok: false, reason }])
})

const member = { hasController: true, isRegistered: true, waitsFor: undefined, leaderless: 0, partitions: 9 }

test('a node of a cluster needs a controller and its registration', () => {
  expect(failing({ clusterHealth: member })).toEqual([])
  expect(failing({ clusterHealth: { ...member, hasController: false, isRegistered: false } })).toEqual([
    {
      name: 'controller',
      ok: false,
      reason: 'no controller is known: a majority of the nodes must be able to reach each other',
    },
    { name: 'registration', ok: false, reason: 'this node is not registered in the cluster yet' },
  ])
})

test('partitions without a leader are reported, but the node stays ready', () => {
  const checks = healthChecksOf({ ...whole, clusterHealth: { ...member, leaderless: 2 } })
  expect(checks.every(({ ok }) => ok)).toBe(true)
  expect(checks.at(-1)).toMatchObject({ reason: '2 of 9 partitions have no leader' })
})
