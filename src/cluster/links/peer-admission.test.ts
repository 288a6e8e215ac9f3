import { expect, test } from 'vitest'
import type { Connection } from '../../base/network.ts'
import { ClusterId } from './cluster-id.ts'
import { PeerAdmission, type PeerClaim } from './peer-admission.ts'
import { encodeFrame, FrameKind } from './peer-frame.ts'
import { PeerHandshake, type PeerHandshakeOptions } from './peer-handshake.ts'
import { PROTOCOL_VERSION } from './peer-link.ts'

/** Returns node 1 of five, and the reasons for which it has given up. */
function firstNode() {
  const clusterId = new ClusterId('c', { clusterUuid: 'ours' })
  const reasons: string[] = []
  const admission = new PeerAdmission({
    clusterId,
    roots: ['/data'],
    brokers: () => 5,
    onOutvoted: text => reasons.push(text),
  })
  return { admission, reasons }
}

const claimOf = (nodeId: number, clusterUuid: string): PeerClaim => ({
  nodeId,
  clusterId: 'c',
  folder: { isNew: false, clusterUuid },
})

test('a broker gives up only if a majority of one other cluster answers at the same time', () => {
  const { admission, reasons } = firstNode()
  for (const claim of [claimOf(2, 'theirs'), claimOf(3, 'theirs'), claimOf(4, 'a third')])
    admission.record(claim)
  admission.missed(2)
  admission.record(claimOf(5, 'theirs'))
  expect(reasons).toEqual([])
  admission.record(claimOf(2, 'theirs'))
  expect(reasons).toEqual([expect.stringContaining('nodes 2, 3 and 5 belong to cluster c (UUID theirs)')])
})

test('a new broker does not join a cluster that a majority contradicts', () => {
  const { admission } = firstNode()
  admission.beginNew()
  for (const claim of [claimOf(2, 'few'), claimOf(3, 'most'), claimOf(4, 'most')]) admission.record(claim)
  expect(admission.isOutvoted(2)).toBe(false)
  admission.record(claimOf(5, 'most'))
  expect([2, 3].map(nodeId => admission.isOutvoted(nodeId))).toEqual([true, false])
})

test.each([
  ['old', PROTOCOL_VERSION - 1],
  ['new', PROTOCOL_VERSION + 1],
])('a greeting that is too %s is refused with the remedy, whatever follows its version', (age, version) => {
  const handshake = new PeerHandshake({} as PeerHandshakeOptions, {} as Connection, () => undefined)
  const hello = Buffer.concat(encodeFrame(FrameKind.HELLO, writer => writer.int16(version)))
  expect(() => handshake.take(hello.subarray(4))).toThrow(`too ${age}: run the same version`)
})
