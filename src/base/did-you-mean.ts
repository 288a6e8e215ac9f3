/** Suggests existing names that are similar to a mistyped one. */

const SUGGESTIONS_MAX = 3

/** Returns the names that are similar to `typed`, the most similar first. */
export function similarNames(typed: string, names: Iterable<string>): string[] {
  const limit = Math.max(1, Math.floor(typed.length / 3))
  return [...names]
    .map(name => ({ name, distance: editDistance(typed.toLowerCase(), name.toLowerCase()) }))
    .filter(({ name, distance }) => distance <= limit || (typed.length >= 3 && name.startsWith(typed)))
    .sort((a, b) => a.distance - b.distance || (a.name < b.name ? -1 : 1))
    .slice(0, SUGGESTIONS_MAX)
    .map(({ name }) => name)
}

/**
 * Returns a question with the similar names, such as `, did you mean a or b?`, to be added to an error
 * message. Returns an empty string if no name is similar.
 */
export function didYouMean(typed: string, names: Iterable<string>): string {
  const close = similarNames(typed, names)
  return close.length === 0 ? '' : `, did you mean ${close.join(' or ')}?`
}

/**
 * Returns the smallest number of changes that turn `a` into `b` (the Damerau–Levenshtein distance). One
 * change inserts, removes or replaces a letter, or swaps two neighbouring letters.
 */
export function editDistance(a: string, b: string): number {
  let beforeLast: number[] = []
  let last = Array.from({ length: b.length + 1 }, (_, at) => at)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1]
      let least = Math.min(last[j]! + 1, row[j - 1]! + 1, last[j - 1]! + (isSame ? 0 : 1))
      const isSwapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      if (isSwapped) least = Math.min(least, beforeLast[j - 2]! + 1)
      row.push(least)
    }
    beforeLast = last
    last = row
  }
  return last[b.length]!
}
