/**
 * etcd's service `Cluster`. The brokers of the cluster are the members, and only `loggerhead etcd` lets
 * clients change them. Invalid requests are refused first, with the errors of etcd.
 */

import { addressOfUrl } from '../../../base/network.ts'
import type { RpcHeaders } from '../../../base/rpc.ts'
import { KvError } from '../../../kv/errors.ts'
import { addedNodeIdOf, nodeIdOf } from '../../../kv/member-id.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { wasNotApplied } from '../../../protocol/call-error.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { bool, message, repeated, string, unsignedId64 } from '../../../protocol/protobuf/protobuf-message.ts'
import type { MemberChange } from '../../service.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, unary } from './method.ts'

const id = unsignedId64(1, { name: 'ID' })
const isLearner = { name: 'isLearner' }
const peerUrls = { name: 'peerURLs' }
const Member = {
  id,
  name: string(2),
  peerUrls: repeated(string(3, peerUrls)),
  clientUrls: repeated(string(4, { name: 'clientURLs' })),
  isLearner: bool(5, isLearner),
}
const header = message(1, ResponseHeader)
export const MemberListRequest = { linearizable: bool(1) }
export const MemberListResponse = { header, members: repeated(message(2, Member)) }
const MemberAddRequest = { peerUrls: repeated(string(1, peerUrls)), isLearner: bool(2, isLearner) }
const MemberAddResponse = { header, member: message(2, Member), members: repeated(message(3, Member)) }
const MemberUpdateRequest = { id, peerUrls: repeated(string(2, peerUrls)) }

const REFUSALS = {
  'not found': 'MEMBER_NOT_FOUND',
  'id exists': 'MEMBER_EXISTS',
  'address exists': 'MEMBER_URLS_EXIST',
  'not a learner': 'MEMBER_NOT_LEARNER',
  'not in sync': 'MEMBER_NOT_IN_SYNC',
  'no majority': 'MEMBERS_TOO_FEW',
  'too many unstarted': 'MEMBERS_TOO_FEW',
} as const

export function clusterMethods(node: KvServingNode): EtcdMethods {
  const requireMember = (id: bigint) => {
    const member = node.members().find(member => BigInt(member.id) === id)
    if (!member) throw new KvError('MEMBER_NOT_FOUND')
    return { ...member, nodeId: nodeIdOf(member.id) }
  }
  const list = (headers: RpcHeaders) => {
    const members = node.members().map(({ id, clientUrls, ...member }) => ({
      id: BigInt(id),
      ...member,
      clientUrls: clientUrls.map(url => (url.startsWith('http://:') ? reachedUrl(headers, url) : url)),
    }))
    return { header: headerOf(node, 0), members }
  }
  return {
    MemberList: unary(MemberListRequest, MemberListResponse, async (_, headers) => list(headers)),
    MemberAdd: unary(MemberAddRequest, MemberAddResponse, async ({ peerUrls, isLearner }, headers) => {
      const address = peerAddressOf(node, peerUrls)
      const nodeId = addedNodeIdOf(address)
      await change(node, { type: isLearner ? 'add learner' : 'add', nodeId, address })
      const response = list(headers)
      return { ...response, member: response.members.find(({ id }) => id === BigInt(nodeId)) }
    }),
    MemberRemove: unary({ id }, MemberListResponse, async (request, headers) => {
      await change(node, { type: 'remove', nodeId: requireMember(request.id).nodeId })
      return list(headers)
    }),
    MemberUpdate: unary(MemberUpdateRequest, MemberListResponse, async (request, headers) => {
      const { nodeId, name, isLearner } = requireMember(request.id)
      const address = peerAddressOf(node, request.peerUrls)
      // A member that has not started yet will take its id from the new address.
      const nextId = name === '' ? addedNodeIdOf(address) : nodeId
      if (nextId === nodeId) await change(node, { type: 'update', nodeId, address })
      else {
        await change(node, { type: isLearner ? 'add learner' : 'add', nodeId: nextId, address })
        await change(node, { type: 'remove', nodeId })
      }
      return list(headers)
    }),
    MemberPromote: unary({ id }, MemberListResponse, async (request, headers) => {
      const { nodeId, isLearner } = requireMember(request.id)
      if (!isLearner) throw new KvError('MEMBER_NOT_LEARNER')
      await change(node, { type: 'promote', nodeId })
      return list(headers)
    }),
  }
}

async function change({ changeMember }: KvServingNode, request: MemberChange): Promise<void> {
  if (!changeMember) throw new KvError('MEMBERS_ARE_BROKERS')
  const outcome = await changeMember(request).catch(error => {
    if (!(error instanceof KafkaError)) throw error
    throw new KvError(wasNotApplied(error) ? 'NO_LEADER' : 'TIMED_OUT')
  })
  if (outcome !== 'done') throw new KvError(REFUSALS[outcome])
}

/** Returns the address of the first URL. A member has only one. */
function peerAddressOf({ changeMember }: KvServingNode, urls: readonly string[]) {
  checkUrls(urls)
  if (!changeMember) throw new KvError('MEMBERS_ARE_BROKERS')
  if (!urls[0]!.trim().startsWith('http')) throw new KvError('MEMBER_URLS_INVALID')
  return addressOfUrl(urls[0]!)
}

/** Returns the address to which a client has connected. `url` is the same without the host. */
function reachedUrl(headers: RpcHeaders, url: string): string {
  const host = headers(':authority') ?? headers('host')
  return URL.parse(`http://${host}`)?.origin ?? url.replace('//:', '//localhost:')
}

/** Throws unless there are addresses with a port and without a path. */
function checkUrls(urls: readonly string[]): void {
  const isValid = (url: string) =>
    /^(https?:\/\/[^/?#]*:\d*|unixs?:.*)$/.test(url.trim()) && URL.canParse(url)
  if (urls.length === 0 || !urls.every(isValid)) throw new KvError('MEMBER_URLS_INVALID')
}
