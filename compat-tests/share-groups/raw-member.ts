/**
 * Plays a member of a share group towards its coordinator, one heartbeat at a time. A response becomes one
 * line, such as `a×2`. The line has no epoch, because the brokers need different numbers of epochs to
 * initialize a partition.
 */
import { ShareGroupHeartbeat } from '../../src/protocol/messages/index.ts'
import type { DecodedResponseOf, EncodableRequestOf } from '../../src/protocol/schema.ts'
import { until } from '../../test/support/harness/process.ts'
import { type Admin, nameOf } from '../group-protocols/admin.ts'
import { counted } from '../group-protocols/raw-members.ts'

type Request = Partial<EncodableRequestOf<typeof ShareGroupHeartbeat>>

export class Member {
  readonly #admin: Admin
  readonly id: string
  epoch = 0
  /** The assignment as a text. */
  has = 'nothing'
  last!: DecodedResponseOf<typeof ShareGroupHeartbeat>

  constructor(admin: Admin, id: string) {
    this.#admin = admin
    this.id = id
  }

  async send(fields: Request = {}): Promise<string> {
    const request = { groupId: this.#admin.group, memberId: this.id, memberEpoch: this.epoch, ...fields }
    this.last = await this.#admin.client.request(ShareGroupHeartbeat, 1, request)
    const { errorCode, memberEpoch, assignment } = this.last
    if (errorCode !== 0) return nameOf(this.last)
    this.epoch = memberEpoch
    if (!assignment) return 'as before'
    this.has = counted(assignment.topicPartitions, ({ topicId }) => this.#admin.topicOf(topicId))
    return this.has
  }

  subscribe = (...topics: string[]) => this.send({ subscribedTopicNames: topics.map(this.#admin.name) })
  join = (fields: Request = {}) =>
    this.send({ memberEpoch: 0, subscribedTopicNames: [this.#admin.name('a')], ...fields })
  leave = (fields: Request = {}) => this.send({ memberEpoch: -1, ...fields })

  /** Sends heartbeats until the member has this assignment. */
  comesToHave = (has: string) => until(has, async () => (await this.send()) && this.has === has && has)
}
