/** Lists the methods between brokers. A name is part of the protocol, so a review must see each change. */
import { expect, test } from 'vitest'
import { type PeerMethod, peerMethod } from '../../src/protocol/peer-method.ts'
import type { Bus } from '../../src/services/bus/core/context.ts'
import { REMOTES } from '../../src/services/bus/routes.ts'
import { listFiles, SourceFile } from '../support/harness/source-files.ts'

/** Most declarations are private to their files, so they are found in the source. */
const declarations = listFiles()
  .filter(path => /^src\/.*(?<!\.test|\/peer-method)\.ts$/.test(path))
  .flatMap(path => [...new SourceFile(path).text.matchAll(/\bpeerMethod(?:<[^(]*>)?\(\s*([^,)]+)/g)])
  .map(([, name]) => name!)
const isLiteral = (name: string) => name.startsWith("'")
const methods: PeerMethod[] = declarations
  .filter(name => isLiteral(name) && !name.startsWith("'bus."))
  .map(name => peerMethod(name.slice(1, -1) as never))

// The bus computes most of its names.
const collector = { handle: (method: PeerMethod) => methods.push(method) }
for (const remote of REMOTES)
  remote.register({ host: { peers: collector, leaders: collector } } as unknown as Bus)

test('the list has every method', () => {
  expect(declarations.filter(name => !isLiteral(name) && !name.startsWith('`bus.'))).toEqual([])
  expect(methods.map(({ name }) => name).sort()).toMatchInlineSnapshot(`
    [
      "backup.pauseAppends",
      "backup.resumeAppends",
      "blob-log.closeReader",
      "blob-log.freeBytes",
      "blob-log.openReader",
      "blob-log.prepareRefill",
      "blob-log.read",
      "blob-log.usage",
      "blob-log.write",
      "bus.appendOnce",
      "bus.findPartitionCounts",
      "bus.holdHistory",
      "bus.mirror.delete",
      "bus.mirror.describe",
      "bus.mirror.list",
      "bus.mirror.put",
      "bus.proxy.find",
      "bus.proxy.operate",
      "bus.proxy.settle",
      "bus.push.addresses",
      "bus.settleReceipts",
      "bus.subscription.attempts",
      "bus.subscription.cancel",
      "bus.subscription.delete",
      "bus.subscription.describe",
      "bus.subscription.flows",
      "bus.subscription.list",
      "bus.subscription.pause",
      "bus.subscription.positions",
      "bus.subscription.put",
      "bus.subscription.redrive",
      "bus.subscription.replay",
      "bus.subscription.restore",
      "bus.subscription.resume",
      "bus.subscription.retry",
      "bus.subscription.rotate",
      "bus.subscription.save",
      "bus.subscription.test",
      "certificate-renewer.run",
      "introspection.view",
      "kafka.forward",
      "kafka.request",
      "kv.callRegion",
      "kv.changeAccess",
      "kv.placeRegion",
      "lags.read",
      "logins.record",
      "members.change",
      "metadata.readIndex",
      "metadata.replayedEnd",
      "registry.write",
      "repair.damagedRanges",
      "repair.describeCopy",
      "repair.fetchPatch",
      "repair.gapEvidence",
      "repair.mayLeave",
      "replicated-log.append",
      "replicated-log.query",
      "replicated-log.readIndex",
      "service-clients.deliver",
      "share-groups.findReaders",
      "share-groups.verifyQueue",
      "shared-log.read",
      "shared-log.readIndex",
      "tiers.propose",
      "topics.adopt",
      "transactions.findOpen",
      "users.bootstrap",
    ]
  `)
})

test('no two methods have the same name or id, and no two features the same id', () => {
  const featureOf = ({ name }: PeerMethod) => name.split('.')[0]
  const collides = (a: PeerMethod, b: PeerMethod) =>
    a.id === b.id || (a.featureId === b.featureId && featureOf(a) !== featureOf(b))
  const collisions = methods.filter((method, at) =>
    methods.slice(0, at).some(other => collides(method, other)),
  )
  expect(collisions.map(({ name }) => name)).toEqual([])
})
