/**
 * Lets one request send each dead letter of a topic at most once. It shares its locks and notes with
 * `group redrive`.
 *
 * Invariant: a letter is noted after its record is stored. So a crash can repeat a record, but not lose one.
 */
import { acquireGroupLock, type GroupLock } from '../../../client/group-lock.ts'
import { OffsetSpec, requireOffsets } from '../../../client/offsets.ts'
import { redriveBookmarkOf, redriveLockOf, SentLetters } from '../../../client/records/sent-letters.ts'
import { fetchShareOffsets } from '../../../client/share/share-offsets.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiFailureOf } from '../../api/failure.ts'
import { accessDeniedOf, onGroup } from '../../api/rights.ts'
import type { ConsoleCall } from '../route.ts'

const NOTES_SETTING = 'offset.metadata.max.bytes'

/** What is known of the letters of one group in one partition. */
interface Page {
  readonly lock: GroupLock
  /** `group redrive` has handled all letters before it. */
  readonly bookmark: number
  sent: SentLetters
}

export class LetterLedger {
  readonly #call: ConsoleCall
  readonly #topic: string
  readonly #locks = new Map<string, Promise<GroupLock>>()
  readonly #pages = new Map<string, Promise<Page>>()
  /** Why a letter was sent but not noted. No further one is sent then. */
  #failure: string | undefined

  constructor(call: ConsoleCall, topic: string) {
    this.#call = call
    this.#topic = topic
  }

  /** Calls `send` unless the letter was sent before. Both return the reason if it was not sent now. */
  async once(
    { group, partition, offset }: { group: string | undefined; partition: number; offset: number },
    send: () => Promise<string | undefined>,
  ): Promise<string | undefined> {
    const rights = [onGroup(redriveLockOf(group ?? this.#topic), AclOperation.READ)]
    if (group !== undefined) rights.push(onGroup(redriveBookmarkOf(group)))
    const obstacle =
      this.#failure ?? rights.map(one => accessDeniedOf(one, this.#call)).find(Boolean)?.message
    if (obstacle) return obstacle
    const key = JSON.stringify([partition, group])
    const page = await this.#pages.getOrInsertComputed(key, () => this.#open(group, partition))
    if (offset < page.bookmark) return 'loggerhead group redrive has already sent or skipped the dead letter'
    if (page.sent.has(offset)) return 'the dead letter was already sent back'
    const sent = page.sent.with(offset)
    if (sent.checkpoint.metadata.length > this.#call.host.settings.value(NOTES_SETTING))
      return `the list of sent letters exceeds ${NOTES_SETTING}: send or delete the older letters first`
    await page.lock.requireHeld()
    const reason = await send()
    if (reason) return reason
    page.sent = sent
    await page.lock.commit([sent.checkpoint]).catch(error => {
      const { message } = apiFailureOf(error, this.#call.host)
      this.#failure = `the letter at offset ${offset} was sent, but that could not be noted: ${message}`
    })
    return undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#locks.values().map(async lock => (await lock).release()))
  }

  async #open(group: string | undefined, partition: number): Promise<Page> {
    const client = await this.#call.client()
    const owner = group ?? this.#topic
    // A request may need several locks, so two that waited could wait for each other.
    const refuse = () => {
      throw new KafkaError('INVALID_REQUEST', `somebody else is sending the dead letters of ${owner} back`)
    }
    const lock = await this.#locks.getOrInsertComputed(owner, () =>
      acquireGroupLock(client, redriveLockOf(owner), refuse),
    )
    const at = { topic: this.#topic, partition }
    const bookmarks = group === undefined ? [] : await fetchShareOffsets(client, redriveBookmarkOf(group))
    const bookmark = bookmarks.find(one => one.topic === at.topic && one.partition === partition)?.offset ?? 0
    const [start] = await requireOffsets(client, [at], OffsetSpec.START)
    return { lock, bookmark, sent: await SentLetters.read(client, owner, at, Math.max(start!, bookmark)) }
  }
}
