/** The ids by which clients of etcd, and the alarms of the store, know the brokers. */

/** The first number that is too large for the id of a node. */
const MEMBER_OF_NODE_0 = 2 ** 31

/** Returns the id of a member. It is that of its node, unless this is 0, which means "nobody" in etcd. */
export function memberIdOf(nodeId: number): number {
  return nodeId === 0 ? MEMBER_OF_NODE_0 : nodeId
}

export function nodeIdOf(memberId: number): number {
  return memberId === MEMBER_OF_NODE_0 ? 0 : memberId
}
