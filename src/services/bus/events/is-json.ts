/**
 * Checks the syntax of JSON (RFC 8259) without building its values. `JSON.parse` needs up to 30 times the
 * size of a hostile text in memory.
 *
 * The checker is a pushdown automaton with a table of transitions, so it can pause after any byte.
 */

import { isUtf8 } from 'node:buffer'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'

const DEPTH_MAX = 1_000
const STEP_BYTES = 256 << 10
const SPACE = ' \t\r\n'
const DIGITS = '0123456789'

/** The entries of the table that are no states: all but the first need the stack of open containers. */
const INVALID = 0
const OPEN_ARRAY = 1
const OPEN_OBJECT = 2
const CLOSE_ARRAY = 3
const CLOSE_OBJECT = 4
const COMMA = 5
/** The states that these lead to. Each is named after what it expects. */
const VALUE = 6
const FIRST_ELEMENT = 7
const NAME = 8
const FIRST_NAME = 9
const SEPARATOR = 10
const STATES_MAX = 48

/** What follows a state and a byte, at `state << 8 | byte`. */
const TRANSITIONS = buildTransitions()

/** Returns whether the bytes are one JSON value in UTF-8, nested at most 1,000 deep. */
export function isJson(bytes: Buffer): boolean {
  const checker = new JsonChecker()
  return checker.accepts(bytes) && checker.isComplete && isUtf8(bytes)
}

/** Does the same as `isJson`, with pauses. */
export async function isJsonInSteps(bytes: Buffer, budget: Pick<SchedulingGroup, 'pause'>): Promise<boolean> {
  const checker = new JsonChecker()
  for (let at = 0; at < bytes.length; at += STEP_BYTES) {
    await budget.pause()
    if (!checker.accepts(bytes.subarray(at, at + STEP_BYTES))) return false
  }
  return checker.isComplete && isUtf8(bytes)
}

export class JsonChecker {
  /** The entry that closes each open container. Only the first `#depth` count. */
  readonly #closings: number[] = []
  #depth = 0
  #state = VALUE

  /** A space would end a number that is the whole text. */
  get isComplete(): boolean {
    return this.#depth === 0 && TRANSITIONS[(this.#state << 8) | 0x20] === SEPARATOR
  }

  /** Takes the next bytes, and returns whether the text can still become valid. */
  accepts(bytes: Buffer): boolean {
    const [transitions, closings] = [TRANSITIONS, this.#closings]
    let depth = this.#depth
    let state = this.#state
    for (let at = 0, end = bytes.length; at < end; at++) {
      state = transitions[(state << 8) | bytes[at]!]!
      if (state >= VALUE) continue
      if (state === OPEN_ARRAY || state === OPEN_OBJECT) {
        if (depth === DEPTH_MAX) return false
        closings[depth++] = state === OPEN_ARRAY ? CLOSE_ARRAY : CLOSE_OBJECT
        state = state === OPEN_ARRAY ? FIRST_ELEMENT : FIRST_NAME
      } else if (state === INVALID || depth === 0) return false
      else if (state === COMMA) state = closings[depth - 1] === CLOSE_ARRAY ? VALUE : NAME
      else if (state === closings[--depth]) state = SEPARATOR
      else return false
    }
    this.#depth = depth
    this.#state = state
    return true
  }
}

function buildTransitions(): Uint8Array {
  const table = new Uint8Array(STATES_MAX << 8)
  let lastState = SEPARATOR
  /** Adds transitions, by default to a new state, and returns their target. */
  const on = (from: readonly number[], characters: string, to = ++lastState) => {
    for (const state of from) for (const byte of Buffer.from(characters)) table[(state << 8) | byte] = to
    return to
  }
  const string = (from: readonly number[], to: number) => {
    const inside = on(from, '"')
    table.fill(inside, (inside << 8) | 0x20, (inside + 1) << 8)
    on([inside], '"', to)
    const escaped = on([inside], '\\')
    on([escaped], '"\\/bfnrt', inside)
    let state = on([escaped], 'u')
    for (let digit = 1; digit <= 4; digit++)
      state = on([state], `${DIGITS}abcdefABCDEF`, digit === 4 ? inside : undefined)
  }

  const values = [VALUE, FIRST_ELEMENT]
  const colon = ++lastState
  for (const state of [...values, NAME, FIRST_NAME, colon]) on([state], SPACE, state)
  on(values, '[', OPEN_ARRAY)
  on(values, '{', OPEN_OBJECT)
  string(values, SEPARATOR)
  string([NAME, FIRST_NAME], colon)
  on([colon], ':', VALUE)
  for (const word of ['true', 'false', 'null']) {
    let from = values
    for (const letter of word.slice(0, -1)) from = [on(from, letter)]
    on(from, word.slice(-1), SEPARATOR)
  }

  const signs = [...values, on(values, '-')]
  const zero = on(signs, '0')
  const integer = on(signs, DIGITS.slice(1))
  const fraction = on([on([zero, integer], '.')], DIGITS)
  const exponentMark = on([zero, integer, fraction], 'eE')
  const exponent = on([exponentMark, on([exponentMark], '+-')], DIGITS)
  for (const state of [integer, fraction, exponent]) on([state], DIGITS, state)

  const ends = [SEPARATOR, zero, integer, fraction, exponent]
  on(ends, SPACE, SEPARATOR)
  on(ends, ',', COMMA)
  on([...ends, FIRST_ELEMENT], ']', CLOSE_ARRAY)
  on([...ends, FIRST_NAME], '}', CLOSE_OBJECT)
  return table
}
