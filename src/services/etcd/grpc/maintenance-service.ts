/** The part of etcd's service `Maintenance` that shows the state of a member, and moves the leader. */

import { type Clock, pause } from '../../../base/clock.ts'
import type { RpcCaller } from '../../../base/rpc.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { KvError, requireCaller } from '../../../kv/errors.ts'
import { nameOfAlarm } from '../../../kv/machine/alarms.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { EMPTY_HASH, stateHashOf } from '../../../kv/mvcc/state-hash.ts'
import { engineBytesOf } from '../../../kv/server/kv-size.ts'
import {
  bool,
  id64,
  int64,
  message,
  repeated,
  string,
  unsignedId64,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { alarmMethod } from './alarm-method.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, unary } from './method.ts'

/** The version of etcd whose API is served. Clients check it before they use new calls. */
export const ETCD_VERSION = '3.7.0'

const header = message(1, ResponseHeader)
export const StatusResponse = {
  header,
  version: string(2),
  dbSize: int64(3, { name: 'dbSize' }),
  leader: unsignedId64(4),
  raftIndex: int64(5, { name: 'raftIndex' }),
  raftTerm: int64(6, { name: 'raftTerm' }),
  raftAppliedIndex: int64(7, { name: 'raftAppliedIndex' }),
  errors: repeated(string(8)),
  dbSizeInUse: int64(9, { name: 'dbSizeInUse' }),
  isLearner: bool(10, { name: 'isLearner' }),
  storageVersion: string(11, { name: 'storageVersion' }),
  dbSizeQuota: int64(12, { name: 'dbSizeQuota' }),
  downgradeInfo: message(
    13,
    { enabled: bool(1), targetVersion: string(2, { name: 'targetVersion' }) },
    { name: 'downgradeInfo' },
  ),
}
export const DefragmentResponse = { header }
const HashResponse = { header, hash: int64(2, { isUint32: true }) }
const HashKvResponse = { ...HashResponse, compactRevision: int64(3), hashRevision: id64(4) }
export const MoveLeaderRequest = { targetId: unsignedId64(1, { name: 'targetID' }) }
export const MoveLeaderResponse = { header }
const DowngradeAction = { VALIDATE: 0, ENABLE: 1, CANCEL: 2 } as const
const DowngradeRequest = { action: int64(1, { values: DowngradeAction }), version: string(2) }

/** How often a new leader is looked for, and how often it is asked to take over. */
const LEADER_MS = 100
const TRANSFER_MS = 1_000
const MOVE_MS_MAX = 5_000

export function maintenanceMethods(node: KvServingNode, clock: Clock): EtcdMethods {
  const { region, limits, space } = node.store
  // A hash reads the whole store. If many clients ask for one, they wait for each other, and nobody else
  // does.
  const hashes = new Semaphore(1)
  const soon = () => region.pause()
  const hashAt = (revision: number, caller: RpcCaller | undefined) =>
    hashes.run(async () => {
      requireCaller(caller)
      return node.store.read(revision, async (view, newest) => ({
        hash: await stateHashOf(view, soon),
        newest,
      }))
    })
  return {
    Status: unary({}, StatusResponse, async () => {
      const { quota } = limits.max
      return {
        header: headerOf(node),
        version: ETCD_VERSION,
        dbSize: engineBytesOf(region.machine.engine),
        dbSizeInUse: space.size.bytes,
        leader: BigInt(node.leaderId),
        raftIndex: region.committedEnd,
        raftAppliedIndex: region.machine.appliedEnd,
        raftTerm: node.term,
        errors: problemsOf(node),
        isLearner: node.members().some(({ id, isLearner }) => isLearner && BigInt(id) === node.memberId),
        storageVersion: ETCD_VERSION,
        dbSizeQuota: quota === Number.POSITIVE_INFINITY ? -1 : quota,
        downgradeInfo: {},
      }
    }),
    Hash: unary({}, HashResponse, async (_request, _headers, caller) => {
      const { hash, newest } = await hashAt(0, caller)
      return { header: headerOf(node, newest), hash }
    }),
    HashKV: unary({ revision: id64(1) }, HashKvResponse, async ({ revision }, _, caller) => {
      // Before the first revision, there were no keys.
      const nothing = { hash: EMPTY_HASH, newest: node.store.revision }
      const { hash, newest } = revision < 0n ? nothing : await hashAt(Number(revision), caller)
      const compactRevision = node.store.compactedRevision || -1
      const hashRevision = revision || BigInt(newest)
      return { header: headerOf(node, newest), hash, compactRevision, hashRevision }
    }),
    MoveLeader: unary(MoveLeaderRequest, MoveLeaderResponse, async ({ targetId }) => {
      if (BigInt(node.leaderId) !== node.memberId) throw new KvError('MEMBER_NOT_LEADING')
      const target = node.members().find(({ id }) => BigInt(id) === targetId)?.id
      if (target === undefined) throw new KvError('BAD_SUCCESSOR')
      for (let ms = 0; node.leaderId !== target; ms += LEADER_MS) {
        if (ms >= MOVE_MS_MAX) throw new KvError('SUCCESSOR_LATE')
        if (ms % TRANSFER_MS === 0) node.transferLeadership(target)
        await pause(clock, LEADER_MS, 'kv-successor')
      }
      return {}
    }),
    Downgrade: unary(DowngradeRequest, { header, version: string(2) }, async ({ action, version }) => {
      if (action === DowngradeAction.CANCEL) return { header: headerOf(node), version: ETCD_VERSION }
      throw new KvError(/^\d+\.\d+(\.\d+)?$/.test(version) ? 'VERSION_INVALID' : 'VERSION_MALFORMED')
    }),
    Alarm: alarmMethod(node),
    Defragment: unary({}, DefragmentResponse, async () => {
      await node.store.defragment()
      return {}
    }),
  }
}

/** Returns what keeps a member from serving all requests. */
function problemsOf({ leaderId, store }: KvServingNode): string[] {
  const alarms = store.region.machine.alarms.map(({ memberId, alarm }) => {
    const member = memberId === 0n ? '' : `memberID:${memberId} `
    return `${member}alarm:${nameOfAlarm(alarm)}`
  })
  return leaderId === 0 ? [new KvError('NO_LEADER').message, ...alarms] : alarms
}
