/** Lays a schema out in lines, and pairs the lines of two. Numbers keep their digits. The work is bounded. */
import { spaceBetween, type Token, tokensOf } from '../../parts/json-tokens.ts'

/** An object or an array of at most this many characters stays on one line, as people write a field. */
const INLINE_LENGTH_MAX = 72
/** Above this product of the numbers of lines that differ, they are paired by their order alone. */
const COMPARISONS_MAX = 4_000_000

/** The numbers of two lines that are side by side, from 0. A line without a partner is new, or gone. */
export interface Pair {
  readonly left: number | undefined
  readonly right: number | undefined
  readonly isSame: boolean
}

/** The registry stores JSON without white space. */
export function linesOf({ schema, schemaType }: { schema: string; schemaType: string }): string[] {
  if (schemaType === 'PROTOBUF') return schema.trimEnd().split('\n')
  const tokens = [...tokensOf(schema)]
  let inlineEnd = -1
  const parts = tokens.map((token, at) => {
    const last = tokens[at - 1]
    if (at <= inlineEnd) return (last!.kind === 'comma' || last!.kind === 'colon' ? ' ' : '') + token.text
    if (token.kind === 'open' && token.depth > 0) inlineEnd = endIfShort(tokens, at)
    return spaceBetween(last, token) + token.text
  })
  return parts.join('').split('\n')
}

/** Returns the place of the bracket that closes another one, or −1 if they need several lines. */
function endIfShort(tokens: readonly Token[], start: number): number {
  for (let at = start + 1, length = 0; at < tokens.length && length < INLINE_LENGTH_MAX; at++) {
    const { depth, text } = tokens[at]!
    if (depth === tokens[start]!.depth) return at
    // A list of fields must have the same layout when it grows.
    if (text === '{') break
    length += text.length
  }
  return -1
}

/** Pairs the longest common subsequence of lines. The lines between two such pairs share rows. */
export function pairLines(leftLines: readonly string[], rightLines: readonly string[]): Pair[] {
  // After a new last field, the one before it has a comma.
  const [left, right] = [leftLines, rightLines].map(lines => lines.map(line => line.replace(/,$/, ''))) as [
    string[],
    string[],
  ]
  const pairs: Pair[] = []
  let [atLeft, atRight] = [0, 0]
  for (const [sameLeft, sameRight] of [...commonLines(left, right), [left.length, right.length] as const]) {
    while (atLeft < sameLeft || atRight < sameRight)
      pairs.push({
        left: atLeft < sameLeft ? atLeft++ : undefined,
        right: atRight < sameRight ? atRight++ : undefined,
        isSame: false,
      })
    if (sameLeft < left.length) pairs.push({ left: atLeft++, right: atRight++, isSame: true })
  }
  return pairs
}

function* commonLines(left: readonly string[], right: readonly string[]): Generator<[number, number]> {
  let [start, leftEnd, rightEnd] = [0, left.length, right.length]
  for (; start < leftEnd && left[start] === right[start]; start++) yield [start, start]
  while (leftEnd > start && rightEnd > start && left[leftEnd - 1] === right[rightEnd - 1])
    [leftEnd, rightEnd] = [leftEnd - 1, rightEnd - 1]
  const [height, width] = [leftEnd - start, rightEnd - start]
  if (height * width <= COMPARISONS_MAX) {
    /** The number of common lines from each two places on. */
    const lengths = Array.from({ length: height + 1 }, () => new Uint16Array(width + 1))
    const isSame = (y: number, x: number) => left[start + y] === right[start + x]
    for (let y = height - 1; y >= 0; y--)
      for (let x = width - 1; x >= 0; x--)
        lengths[y]![x] = isSame(y, x)
          ? lengths[y + 1]![x + 1]! + 1
          : Math.max(lengths[y + 1]![x]!, lengths[y]![x + 1]!)
    for (let [y, x] = [0, 0]; y < height && x < width;) {
      if (isSame(y, x)) yield [start + y++, start + x++]
      else if (lengths[y + 1]![x]! >= lengths[y]![x + 1]!) y++
      else x++
    }
  }
  while (leftEnd < left.length) yield [leftEnd++, rightEnd++]
}
