/**
 * Matches texts against regular expressions that clients send. The time for a match is proportional to the
 * length of the text.
 *
 * The library re2js provides the RE2 engine. V8's own engine uses backtracking, which takes exponential time
 * for some patterns. RE2 never takes exponential time, but it does not support look-around and
 * back-references. The library is loaded when the first pattern arrives, because most brokers never receive a
 * pattern.
 */
import { lazyLibrary } from './lazy-library.ts'

const loadRe2 = lazyLibrary<typeof import('re2js')>('re2js')

/** Thrown if a pattern is invalid or too complex. */
export class PatternError extends Error {
  override name = 'PatternError'
}

/**
 * Limits for the length of a pattern in characters, and for the number of steps of the compiled pattern. The
 * time for a match is proportional to the number of steps multiplied by the length of the text. With these
 * limits, a match takes at most a few tens of milliseconds.
 */
const PATTERN_LENGTH_MAX = 1_000
const STEPS_MAX = 1_000
/**
 * Largest length of a text that is matched as a whole, in characters. No pattern matches a longer text.
 */
const TEXT_LENGTH_MAX = 512

export class LinearPattern {
  /** An estimate of the memory that the compiled pattern takes. Matches do not add to it. */
  readonly bytes: number
  /** The size of the compiled pattern. A match takes at most this many steps for each character. */
  readonly steps: number
  readonly #expression: import('re2js').RE2JS

  /**
   * Compiles a pattern. Throws a `PatternError` that describes the problem if the pattern is invalid or too
   * complex.
   */
  constructor(source: string) {
    if (source.length > PATTERN_LENGTH_MAX) {
      throw new PatternError(`is longer than ${PATTERN_LENGTH_MAX} characters`)
    }
    requireCheapToCompile(source)
    this.#expression = compile(source)
    const steps = this.#expression.programSize()
    if (steps > STEPS_MAX) throw new PatternError(`compiles to more than ${STEPS_MAX} steps`)
    this.steps = steps
    // Each step of an anchored pattern has its own copy of the ranges of its class of characters.
    const ranges = (/\[.*\]/s.exec(source)?.[0].length ?? 0) + UNICODE_RANGES * countUnicodeClasses(source)
    this.bytes = 16_384 + steps * (640 + 16 * ranges)
  }

  /** Returns whether the pattern matches the whole text. */
  matches(text: string): boolean {
    // Without a matcher, the library would build an automaton as it goes, of up to 8 MiB for each pattern.
    return text.length <= TEXT_LENGTH_MAX && this.#expression.matcher(text).matches()
  }

  /** Returns whether the pattern matches a part of a text of any length. The caller must bound the work. */
  occursIn(text: string): boolean {
    return this.#expression.matcher(text).find()
  }
}

/** A quoted text, an escape, a class of characters, a repetition with its counts, or any other character. */
const TOKEN = /\\Q.*?(?:\\E|$)|\\.|\[\^?\]?(?:\\.|\[:\^?\w+:\]|[^\]\\])*\]?|\{(\d+)(?:,(\d*))?\}|./gsy
const UNICODE_CLASSES_MAX = 8
/** The largest Unicode classes have about this many ranges. */
const UNICODE_RANGES = 700

function countUnicodeClasses(source: string): number {
  return source.match(/\\p/gi)?.length ?? 0
}

/**
 * Refuses what would take the library up to seconds, before it could tell the number of steps. It writes each
 * repetition out, merges tables for each Unicode class, and folds the case of a range letter by letter.
 */
function requireCheapToCompile(source: string): void {
  if (countUnicodeClasses(source) > UNICODE_CLASSES_MAX)
    throw new PatternError(`has more than ${UNICODE_CLASSES_MAX} Unicode classes`)
  if (/\(\?[a-zA-Z]*i/.test(source) && /-(?:\\x\{|\\?[\u0100-\uffff])/.test(source))
    throw new PatternError('ignores case in a range of characters beyond Latin-1')
  const sizes = [0]
  let last = 0
  for (const [token, min, max] of source.matchAll(TOKEN)) {
    if (token === '(') sizes.push(1)
    else {
      const repeats = min === undefined ? undefined : Math.max(Number(min), Number(max || 0), 1)
      const own =
        token === ')' && sizes.length > 1 ? sizes.pop()! : token.startsWith('\\Q') ? token.length : 1
      const added = repeats ? last * (repeats - 1) : own
      last = repeats ? last * repeats : added
      sizes.push(sizes.pop()! + added)
      // The estimate is rough, so the exact check decides all cases near the limit.
      if (sizes.at(-1)! > 3 * STEPS_MAX) throw new PatternError(`compiles to more than ${STEPS_MAX} steps`)
    }
  }
}

function compile(source: string): import('re2js').RE2JS {
  const library = loadRe2()
  try {
    return library.RE2JS.compile(source)
  } catch (error) {
    if (!(error instanceof library.RE2JSException)) throw error
    throw new PatternError(error.message, { cause: error })
  }
}
