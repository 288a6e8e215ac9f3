/**
 * etcd's service `Cluster`. The brokers of the cluster are the members, so they cannot be changed here.
 * Invalid requests are refused first, with the errors of etcd.
 */
import type { RpcHeaders } from '../../../base/rpc.ts'
import { KvError } from '../../../kv/errors.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { bool, message, repeated, string, unsignedId64 } from '../../../protocol/protobuf/protobuf-message.ts'
import { type EtcdMethods, unary } from './method.ts'
import { headerOf, type StoreNode } from './store-node.ts'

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

export function clusterMethods(node: StoreNode): EtcdMethods {
  const requireMember = (id: bigint) => {
    if (!node.members().some(member => BigInt(member.id) === id)) throw new KvError('MEMBER_NOT_FOUND')
  }
  return {
    MemberList: unary(MemberListRequest, MemberListResponse, async (_, headers) => {
      const members = node.members().map(({ id, clientUrls, ...member }) => ({
        id: BigInt(id),
        ...member,
        clientUrls: clientUrls.map(url => (url.startsWith('http://:') ? reachedUrl(headers, url) : url)),
      }))
      return { header: headerOf(node, 0), members }
    }),
    MemberAdd: unary(MemberAddRequest, MemberAddResponse, async request => {
      checkUrls(request.peerUrls)
      throw new KvError('MEMBERS_ARE_BROKERS')
    }),
    MemberRemove: unary({ id }, MemberListResponse, async request => {
      requireMember(request.id)
      throw new KvError('MEMBERS_ARE_BROKERS')
    }),
    MemberUpdate: unary(MemberUpdateRequest, MemberListResponse, async request => {
      requireMember(request.id)
      checkUrls(request.peerUrls)
      throw new KvError('MEMBERS_ARE_BROKERS')
    }),
    MemberPromote: unary({ id }, MemberListResponse, async request => {
      requireMember(request.id)
      throw new KvError('MEMBER_NOT_LEARNER')
    }),
  }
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
