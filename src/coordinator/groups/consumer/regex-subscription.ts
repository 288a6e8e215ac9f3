/**
 * The topics that one regular expression of a consumer group matches, among those that its sender may see.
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
export interface Viewer {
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
    throw new KafkaError('INVALID_REGULAR_EXPRESSION', `The regular expression is refused: ${error.message}.`)
  }
}

export class RegexSubscription {
  readonly topics = new Set<string>()
  readonly #source: string
  /**
   * Null if the expression is beyond our limits. Kafka has then accepted it, and its topics stay as they are.
   */
  #pattern: LinearPattern | null | undefined
  #viewer: Viewer | undefined
  /** The revision of the topics that `topics` is true for. */
  #revision: number | undefined
  #scan: Scan | undefined

  constructor(source: string) {
    this.#source = source
  }

  /** False after the group was restored, until `matchFor` is called. */
  get hasViewer(): boolean {
    return this.#viewer !== undefined
  }

  /** Whether `advance` has work left. */
  get isScanning(): boolean {
    return this.#scan !== undefined
  }

  /** From now on, matches with the rights of `viewer`. `pattern` is the expression, if it is compiled. */
  matchFor(viewer: Viewer, pattern?: LinearPattern): void {
    if (this.#viewer?.name === viewer.name) return
    this.#viewer = viewer
    this.#revision = this.#scan = undefined
    try {
      this.#pattern ??= pattern ?? compileRegex(this.#source)
    } catch {
      this.#pattern = null
    }
  }

  /** Scans for as long as the broker's time for that allows. Returns whether `topics` has changed. */
  advance({ topics, clock, regexTime }: GroupWorld): boolean {
    const [pattern, viewer] = [this.#pattern, this.#viewer]
    if (!pattern || !viewer || (!this.#scan && this.#revision === topics.revision)) return false
    if (!this.#scan) {
      const changed = this.#revision === undefined ? undefined : topics.changedSince(this.#revision)
      const names = (changed ?? everyName(this.topics, topics))[Symbol.iterator]()
      this.#scan = { names, flipped: new Set(), revision: topics.revision }
    }
    const { names, flipped, revision } = this.#scan
    for (let now = clock.mono(); regexTime.readyAt <= now; ) {
      const { done, value: name } = names.next()
      if (done) {
        for (const one of flipped) if (!this.topics.delete(one)) this.topics.add(one)
        this.#scan = undefined
        this.#revision = revision
        return flipped.size > 0
      }
      const isMatch = topics.findTopic(name) !== undefined && pattern.matches(name) && viewer.maySee(name)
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
