/** A member of a classic group that rejoins whenever it must, with a connection of its own. */
import { nodeWorld } from '../../../src/base/node/node-world.ts'
import { parseAddress } from '../../../src/client/address.ts'
import { GroupMembership, type GroupMembershipOptions } from '../../../src/client/group-membership.ts'
import { KafkaClient } from '../../../src/client/kafka-client.ts'
import type { TopicPartition } from '../../../src/client/topic-partition.ts'
import { LeaveGroup } from '../../../src/protocol/messages/leave-group.ts'

export class SteadyMember {
  assigned: readonly TopicPartition[] = []
  /** While this is pending, the member does not rejoin, as if it were busy with its records. */
  work: Promise<void> | undefined
  readonly #client: KafkaClient
  readonly #member: GroupMembership
  readonly #group: string
  #hasLeft = false

  constructor(address: string, clientId: string, options: GroupMembershipOptions) {
    this.#client = new KafkaClient({ bootstrap: [parseAddress(address)!], world: nodeWorld(), clientId })
    this.#member = new GroupMembership(this.#client, {
      ...options,
      rebalancing: () => void this.join().catch(() => {}),
    })
    this.#group = options.group
  }

  async join(): Promise<this> {
    await this.work
    if (!this.#hasLeft) this.assigned = await this.#member.join()
    return this
  }

  async leave(reason: string): Promise<void> {
    this.#hasLeft = true
    const { memberId } = this.#member.committer
    const request = { groupId: this.#group, memberId, members: [{ memberId, reason }] }
    await this.#client.askCoordinator(this.#group, LeaveGroup, request, () => undefined)
  }

  /** Ends the member without a word to the group, as a kill does. */
  close(): Promise<void> {
    this.#hasLeft = true
    return this.#client.close()
  }
}
