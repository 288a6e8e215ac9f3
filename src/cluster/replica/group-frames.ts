/**
 * Gathers the messages of all groups, and makes frames of them.
 *
 * Usually one frame has all messages for a broker. Appends for which the link has no room get a frame for
 * each group, which waits in the stream of that group (`links/outbox`).
 *
 * Invariant: the appends of a group keep their order, and so do all other messages. Raft is safe in any
 * order, but a follower refuses an append that has overtaken another, and both would have to be sent again.
 */

import { BufferUsage, joinInto } from '../../base/buffer-pool.ts'
import { addToList } from '../../base/collections/maps.ts'
import type { LinkLoad } from '../links/outbox.ts'
import {
  encodeGroups,
  type FrameAttachment,
  groupKey,
  type OutgoingRaftMessage,
} from '../links/peer-frame.ts'
import type { RaftMessage } from '../raft/raft-message.ts'
import type { Replica } from './replica.ts'
import { nodeOf } from './replica-id.ts'

interface FrameLinks {
  loadOf(nodeId: number): LinkLoad | undefined
  send(nodeId: number, parts: readonly Buffer[], onSent?: () => void, stream?: string): boolean
}

interface Outgoing extends OutgoingRaftMessage {
  readonly sender: Replica
}

/**
 * A link counts only the records that wait, but these may be small parts of their requests' buffers. Further
 * records are copied while those buffers exceed twice the records by this much.
 */
const PINNED_EXCESS_BYTES_MAX = 16 << 20

export class GroupFrames {
  readonly #links: FrameLinks
  readonly #repeatResignation: (replica: Replica) => void
  readonly #gathered = new Map<number, Outgoing[]>()
  readonly #pinned = new Map<number, PinnedBuffers>()

  /**
   * `repeatResignation` is called when appends have left after their leader has resigned. That news may have
   * overtaken them. The follower would then follow this leader again, and would never campaign.
   */
  constructor(links: FrameLinks, repeatResignation: (replica: Replica) => void) {
    this.#links = links
    this.#repeatResignation = repeatResignation
  }

  add(sender: Replica, message: RaftMessage, attachment: FrameAttachment | null): void {
    const nodeId = nodeOf(message.to)
    const outgoing = { sender, group: sender.identity, message, attachment }
    addToList(this.#gathered, nodeId, outgoing)
  }

  /** Sends what was added. Takes time in proportion to the number of messages and of their parts. */
  flush(): void {
    for (const [nodeId, messages] of this.#gathered) {
      if (messages.length === 0) continue
      this.#gathered.set(nodeId, [])
      const link = this.#links.loadOf(nodeId)
      if (link) this.#divide(nodeId, messages, link)
      else this.#send(nodeId, messages)
    }
  }

  #divide(nodeId: number, messages: readonly Outgoing[], link: LinkLoad): void {
    const immediate: Outgoing[] = []
    let waiting: Map<string, Outgoing[]> | undefined
    let { roomBytes } = link
    for (const outgoing of messages) {
      const bytes = recordBytesOf(outgoing)
      const mayWait = bytes > roomBytes || waiting !== undefined || link.waitingBytes > 0
      const key = mayWait && outgoing.message.type === 'append request' && groupKey(outgoing.group)
      if (key && waiting?.has(key)) waiting.get(key)!.push(outgoing)
      else if (key && (bytes > roomBytes || link.waitingBytesOf(key) > 0)) {
        waiting ??= new Map()
        waiting.set(key, [outgoing])
      } else {
        immediate.push(outgoing)
        roomBytes -= bytes
      }
    }
    if (immediate.length > 0) this.#send(nodeId, immediate)
    if (waiting) for (const [key, appends] of waiting) this.#send(nodeId, appends, key)
  }

  #send(nodeId: number, originals: readonly Outgoing[], stream?: string): void {
    if (!this.#pinned.has(nodeId)) this.#pinned.set(nodeId, new PinnedBuffers())
    const pinned = this.#pinned.get(nodeId)!
    const messages = pinned.excessBytes > PINNED_EXCESS_BYTES_MAX ? originals.map(unpin) : originals
    const { sender } = messages[0]!
    let isSent = false
    let isCounted = false
    const onSent = () => {
      isSent = true
      if (isCounted) pinned.count(messages, -1)
      for (const { attachment } of messages) if (attachment) for (const ref of attachment.refs) ref.release()
      if (stream !== undefined && !sender.isLeader) this.#repeatResignation(sender)
    }
    this.#links.send(nodeId, encodeGroups(messages), onSent, stream)
    isCounted = !isSent
    if (isCounted) pinned.count(messages, 1)
  }
}

/** The buffers that the unsent frames for one broker keep in memory. */
class PinnedBuffers {
  readonly #buffers = new BufferUsage()
  #recordBytes = 0

  /** By how much the buffers exceed twice their records. The pool's size classes stay below that. */
  get excessBytes(): number {
    return this.#buffers.bytes - 2 * this.#recordBytes
  }

  count(messages: readonly Outgoing[], change: 1 | -1): void {
    for (const outgoing of messages) {
      if (!outgoing.attachment?.refs.length) continue
      this.#recordBytes += change * recordBytesOf(outgoing)
      this.#buffers.count(outgoing.attachment.refs, change)
    }
  }
}

/** Returns the message with a copy of its records, and releases their buffers. */
function unpin(outgoing: Outgoing): Outgoing {
  const { attachment } = outgoing
  if (!attachment?.refs.length) return outgoing
  const copy = Buffer.allocUnsafeSlow(recordBytesOf(outgoing))
  joinInto(copy, attachment.parts)
  for (const ref of attachment.refs) ref.release()
  return { ...outgoing, attachment: { parts: [copy], refs: [] } }
}

function recordBytesOf({ attachment }: Outgoing): number {
  let bytes = 0
  if (attachment) for (const part of attachment.parts) bytes += part.length
  return bytes
}
