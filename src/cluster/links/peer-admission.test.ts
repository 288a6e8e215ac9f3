import { expect, test } from 'vitest'
import { silentLogger } from '../../base/logger.ts'
import type { Connection } from '../../base/network.ts'
import { SeededRandom } from '../../base/random.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { ClusterId } from './cluster-id.ts'
import { PeerAdmission, type PeerClaim } from './peer-admission.ts'
import { encodeMessage, FrameKind, openFrame } from './peer-frame.ts'
import { Handshake } from './peer-handshake.ts'
import { PROTOCOL_VERSION } from './peer-link.ts'
import { Hello, Welcome } from './peer-messages.ts'

/** Returns node 1 of five, and the reasons for which it has given up. */
function firstNode() {
  const clusterId = new ClusterId('c', { clusterUuid: 'ours' })
  const reasons: string[] = []
  const admission = new PeerAdmission({
    clusterId,
    roots: ['/data'],
    brokers: () => 5,
    metadata: () => ({ id: '1.disk', voters: { version: 0, members: ['1.disk'], learners: [] } }),
    onOutvoted: text => reasons.push(text),
  })
  return { clusterId, admission, reasons }
}

const claimOf = (nodeId: number, clusterUuid: string): PeerClaim => ({
  nodeId,
  clusterId: 'c',
  folder: { isNew: false, clusterUuid, metadataReplica: `${nodeId}.disk` },
})

test('a broker gives up only if a majority of one other cluster answers at the same time', () => {
  const { admission, reasons } = firstNode()
  for (const claim of [claimOf(2, 'theirs'), claimOf(3, 'theirs'), claimOf(4, 'a third')])
    admission.note(claim)
  admission.missed(2)
  admission.note(claimOf(5, 'theirs'))
  expect(reasons).toEqual([])
  admission.note(claimOf(2, 'theirs'))
  expect(reasons).toEqual([expect.stringContaining('nodes 2, 3 and 5 belong to cluster c (UUID theirs)')])
})

test('a new broker does not join a cluster that a majority contradicts', () => {
  const { admission } = firstNode()
  admission.beginNew()
  for (const claim of [claimOf(2, 'few'), claimOf(3, 'most'), claimOf(4, 'most')]) admission.note(claim)
  expect(admission.isOutvoted(2)).toBe(false)
  admission.note(claimOf(5, 'most'))
  expect([2, 3].map(nodeId => admission.isOutvoted(nodeId))).toEqual([true, false])
})

test('an earlier build, which would stop, hears of a higher level only from a confirmed member', () => {
  const { clusterId, admission } = firstNode()
  const random = new SeededRandom(1)
  const levels = () => ({ oldestLevel: 1, newestLevel: 6, clusterLevel: 6 })
  const own = {
    clusterId,
    admission,
    nodeId: 1,
    processId: newUuid(random),
    address: { host: 'h', port: 1 },
    secret: 's',
    tls: null,
    levels,
  }
  const frameOf = (parts: readonly Buffer[]) => openFrame(Buffer.concat(parts).subarray(4))
  const earlier = { nodeId: 2, clusterId: 'c', folder: null, newestLevel: 5, clusterLevel: 5 }
  const hello = { ...earlier, protocolVersion: PROTOCOL_VERSION, processId: ZERO_UUID, nonce: ZERO_UUID }
  const greet = () => {
    const sent: Buffer[] = []
    const connection = { remote: { host: 'h' }, send: (parts: Buffer[]) => sent.push(...parts), end() {} }
    const options = { own, servers: [{ nodeId: 2 }], random, logger: silentLogger }
    const handshake = new Handshake(options, connection as unknown as Connection, () => undefined)
    handshake.take(Buffer.concat(encodeMessage(FrameKind.HELLO, Hello, hello)).subarray(4))
    return decodeFrom(frameOf(sent).reader, Welcome, 0)
  }
  admission.note(earlier)
  expect(greet()).toMatchObject({ refusal: expect.stringContaining('too old'), clusterLevel: 0 })
  admission.note(claimOf(3, 'ours'))
  expect(greet()).toMatchObject({ refusal: expect.stringContaining('too old'), clusterLevel: 6 })
})
