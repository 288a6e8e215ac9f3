/**
 * The topics that one regular expression of a consumer group matches, among those that all its members may
 * see.
 *
 * The expression is matched against all topics once, and later only against those that have changed. This
 * happens in slices, because a cluster may have many topics, and a client may send a costly expression.
 * `topics` changes only at the end of a scan.
 */
import { LinearPattern, PatternError } from '../../../base/linear-pattern.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { GroupWorld } from '../heartbeat/heartbeat-group.ts'
import type { TopicDirectory } from '../topic-directory.ts'

/** The rights of a client. They outlive its request. */
export interface TopicAuthorizer {
  /** Viewers with the same name have the same rights. */
  readonly name: string
  maySee(topic: string): boolean
}

interface Scan {
  readonly names: Iterator<string>
  /** The names whose result differs from `topics`. */
  readonly flipped: Set<string>
  readonly revision: number
}

/** Compiles an expression of a client. Throws INVALID_REGULAR_EXPRESSION if that is not possible. */
export function compileRegex(source: string): LinearPattern {
  try {
    return new LinearPattern(source)
  } catch (error) {
    if (!(error instanceof PatternError)) throw error
    throw new KafkaError(
      'INVALID_REGULAR_EXPRESSION',
      `The regular expression was rejected: ${error.message}.`,
    )
  }
}

/** The names are those of the cluster's topics, so a set needs only its own entry for each. */
const NAME_BYTES = 48

export class RegexSubscription {
  readonly topics = new Set<string>()
  readonly #source: string
  /**
   * Null if the expression is beyond our limits. Kafka has then accepted it, and its topics stay as they are.
   */
  #pattern: LinearPattern | null | undefined
  /** The name of each member's viewer, and the viewers by name. */
  readonly #members = new Map<string, string>()
  readonly #viewers = new Map<string, { readonly viewer: TopicAuthorizer; members: number }>()
  /** The revision of the topics that `topics` is true for. */
  #revision: number | undefined
  #scan: Scan | undefined

  constructor(source: string) {
    this.#source = source
  }

  /** An estimate of the memory that the expression and its topics take. */
  get bytes(): number {
    return (this.#pattern?.bytes ?? 0) + NAME_BYTES * (this.topics.size + (this.#scan?.flipped.size ?? 0))
  }

  /** Whether `advance` has work left. */
  get isScanning(): boolean {
    return this.#scan !== undefined
  }

  /** Returns whether a topic is only in `topics` because no scan has applied this member's rights yet. */
  hides(topic: string, member: string): boolean {
    const name = this.#members.get(member)
    const isCurrent = this.#revision !== undefined && !this.#scan
    if (isCurrent || name === undefined || !this.topics.has(topic)) return false
    return !this.#viewers.get(name)!.viewer.maySee(topic)
  }

  /** Returns whether the rights of a member are known. After the group was restored, they are not. */
  knows(member: string): boolean {
    return this.#members.has(member)
  }

  /** From now on, matches only what this member may see. `pattern` is the expression, if it is compiled. */
  addMember(member: string, viewer: TopicAuthorizer, pattern?: LinearPattern): void {
    if (this.#members.get(member) === viewer.name) return
    this.removeMember(member)
    this.#members.set(member, viewer.name)
    const known = this.#viewers.getOrInsertComputed(viewer.name, () => ({ viewer, members: 0 }))
    if (known.members++ === 0) this.#revision = this.#scan = undefined
    try {
      if (this.#pattern === undefined) this.#pattern = pattern ?? compileRegex(this.#source)
    } catch {
      this.#pattern = null
    }
  }

  removeMember(member: string): void {
    const name = this.#members.get(member)
    this.#members.delete(member)
    if (name === undefined || --this.#viewers.get(name)!.members > 0) return
    this.#viewers.delete(name)
    this.#revision = this.#scan = undefined
  }

  /**
   * Scans for as long as the broker's time for that allows. Returns whether `topics` has changed. If the
   * group has no room for more topics, drops the scan, and begins it again with a later call.
   */
  advance({ topics, clock, regexTime }: GroupWorld, hasRoom: (growth: number) => boolean): boolean {
    const pattern = this.#pattern
    if (!pattern || this.#viewers.size === 0 || (!this.#scan && this.#revision === topics.revision))
      return false
    if (!hasRoom(NAME_BYTES)) {
      this.#scan = undefined
      return false
    }
    if (!this.#scan) {
      const changed = this.#revision === undefined ? undefined : topics.changedSince(this.#revision)
      const names = (changed ?? everyName(this.topics, topics))[Symbol.iterator]()
      this.#scan = { names, flipped: new Set(), revision: topics.revision }
    }
    const { names, flipped, revision } = this.#scan
    for (let now = clock.mono(); regexTime.readyAt <= now;) {
      const { done, value: name } = names.next()
      if (done) {
        for (const one of flipped) if (!this.topics.delete(one)) this.topics.add(one)
        this.#scan = undefined
        this.#revision = revision
        return flipped.size > 0
      }
      const isMatch =
        topics.findTopic(name) !== undefined &&
        pattern.matches(name) &&
        this.#viewers.values().every(({ viewer }) => viewer.maySee(name))
      if (isMatch !== this.topics.has(name)) flipped.add(name)
      const begun = now
      now = clock.mono()
      regexTime.charge(begun, now)
    }
    return false
  }
}

/** Yields the topics that exist, and those that have matched so far, because some may be gone. */
function* everyName(matched: Iterable<string>, topics: TopicDirectory): Iterable<string> {
  yield* matched
  yield* topics.names()
}
