/**
 * A skip list: entries in memory, sorted by key. The versions of one key are next to each other, newest
 * first.
 *
 * Invariants:
 * 1. Level 0 links all entries in order. Each higher level links about a quarter of the entries of the level
 *    below it.
 * 2. An entry is written completely before any other entry links to it. Its key and value never change, and
 *    it is not removed before `clear`. A cursor can therefore walk through the list while entries are added.
 * 3. On level 0, `PREVIOUS` links each entry to the one before it.
 *
 * All nodes are in one array of 32-bit words, because a million objects would use more memory and keep the
 * garbage collector busy. A node is identified by the index of its first word. Node 0 is the head of the
 * list. A link to node 0 means that there is no next or previous entry. A node has these words:
 *
 *   | first 16 bytes of the key | chunk | key start | key length, kind | value start | value length |
 *   | sequence (2 words) | previous node | next node on level 0 | next node on level 1 | …
 *
 * Keys and values stay in the chunks in which the arena encoded them. The first 16 bytes of a key are also
 * copied into its node. They decide most comparisons, so that the key itself need not be read from another
 * place in memory. 8 bytes would be too few, because many keys begin with the same 8 bytes.
 *
 * Hot path: every put and get uses this list. Comparisons therefore begin with single words, and call
 * `compareRanges` only if all these words are equal. Fields are read from the array at constant offsets, and
 * not through objects.
 */
import { freeNow } from '../../base/buffer-pool.ts'
import { compareRanges, isSameKey, wordAt } from '../engine/key-order.ts'
import { copyOfRange, LsmCursor, type PendingLoad } from './table/cursor.ts'

const KEY_WORD_0 = 0
const KEY_WORD_1 = 1
const KEY_WORD_2 = 2
const KEY_WORD_3 = 3
const CHUNK = 4
const KEY_START = 5
const KEY_LENGTH = 6
const VALUE_START = 7
const VALUE_LENGTH = 8
const SEQUENCE_HIGH = 9
const SEQUENCE_LOW = 10
const PREVIOUS = 11
const NEXT = 12

const LEVELS_MAX = 12
const HEAD_WORDS = NEXT + LEVELS_MAX
const WORDS_FIRST = 1 << 10
/**
 * The word `KEY_LENGTH` has the length of the key in its lower half, and the kind of the entry in its upper
 * half.
 */
const KIND_SHIFT = 16
const KEY_LENGTH_MASK = 0xffff
const TWO_32 = 0x1_0000_0000

/** Describes an entry, and where in a chunk its key and value are. */
export interface EntrySlice {
  /** Index of the chunk in `chunks`. */
  chunk: number
  kind: number
  keyStart: number
  keyEnd: number
  valueStart: number
  valueLength: number
}

export class SkipList {
  /** The buffers that hold keys and values. */
  readonly chunks: Buffer[] = []
  words: Uint32Array = new Uint32Array(WORDS_FIRST)
  #wordsUsed = HEAD_WORDS
  #levels = 1
  #random = 0x2545f491
  /** For each level, the last node before the key that is being inserted. */
  readonly #before = new Uint32Array(LEVELS_MAX)
  /**
   * For each first byte of a key, the node that was inserted last. Writers often have a few prefixes, and add
   * keys in ascending order under each. The next key then belongs right after this node.
   */
  readonly #hints = new Uint32Array(256)

  /** Size of all nodes in bytes. */
  get bytes(): number {
    return this.#wordsUsed * 4
  }

  insert(entry: EntrySlice, sequence: number): void {
    const { chunk, keyStart, keyEnd } = entry
    const bytes = this.chunks[chunk]!
    const levels = this.#randomLevels()
    this.#makeRoom(NEXT + levels)
    const { words } = this
    const node = this.#wordsUsed
    this.#wordsUsed += NEXT + levels
    words[node + KEY_WORD_0] = wordAt(bytes, keyStart, keyEnd)
    words[node + KEY_WORD_1] = wordAt(bytes, keyStart + 4, keyEnd)
    words[node + KEY_WORD_2] = wordAt(bytes, keyStart + 8, keyEnd)
    words[node + KEY_WORD_3] = wordAt(bytes, keyStart + 12, keyEnd)
    words[node + CHUNK] = chunk
    words[node + KEY_START] = keyStart
    words[node + KEY_LENGTH] = (keyEnd - keyStart) | (entry.kind << KIND_SHIFT)
    words[node + VALUE_START] = entry.valueStart
    words[node + VALUE_LENGTH] = entry.valueLength
    words[node + SEQUENCE_HIGH] = Math.floor(sequence / TWO_32)
    words[node + SEQUENCE_LOW] = sequence >>> 0
    this.#link(node, levels, bytes, keyStart, keyEnd)
  }

  /**
   * Searches the entries of a key for the newest one whose sequence number is at most `sequenceMax`. Returns
   * its node, or 0 if there is no such entry.
   */
  find(key: Buffer, sequenceMax: number): number {
    let node = this.firstFrom(key)
    if (node === 0 || !this.#hasKey(node, key)) return 0
    if (this.sequenceOf(node) <= sequenceMax) return node
    node = this.#firstNotNewer(key, sequenceMax)
    return node !== 0 && this.#hasKey(node, key) ? node : 0
  }

  /** Returns the first entry whose key is `key` or greater, or 0 if there is none. */
  firstFrom(key: Buffer): number {
    const { words } = this
    const end = key.length
    const word0 = wordAt(key, 0, end)
    const word1 = wordAt(key, 4, end)
    const word2 = wordAt(key, 8, end)
    const word3 = wordAt(key, 12, end)
    let node = 0
    for (let level = this.#levels - 1; ; level--) {
      let next = words[node + NEXT + level]!
      while (next !== 0 && this.#isBefore(next, key, 0, end, word0, word1, word2, word3)) {
        node = next
        next = words[node + NEXT + level]!
      }
      if (level === 0) return next
    }
  }

  /** Returns the last entry, or 0 if the list is empty. */
  last(): number {
    const { words } = this
    let node = 0
    for (let level = this.#levels - 1; level >= 0; level--) {
      for (let next = words[node + NEXT + level]!; next !== 0; next = words[node + NEXT + level]!) node = next
    }
    return node
  }

  sequenceOf(node: number): number {
    return this.words[node + SEQUENCE_HIGH]! * TWO_32 + this.words[node + SEQUENCE_LOW]!
  }

  kindOf(node: number): number {
    return this.words[node + KEY_LENGTH]! >>> KIND_SHIFT
  }

  copyValue(node: number): Buffer {
    const { words } = this
    const start = words[node + VALUE_START]!
    return copyOfRange(this.chunks[words[node + CHUNK]!]!, start, start + words[node + VALUE_LENGTH]!)
  }

  clear(): void {
    this.chunks.length = 0
    this.words.fill(0, 0, HEAD_WORDS)
    this.#hints.fill(0)
    this.#wordsUsed = HEAD_WORDS
    this.#levels = 1
  }

  /**
   * Like `firstFrom`, but also passes the versions of the key that are newer than `sequenceMax`. It does not
   * step through them, because a key may have been written very often since a snapshot was taken.
   */
  #firstNotNewer(key: Buffer, sequenceMax: number): number {
    const { words } = this
    let node = 0
    for (let level = this.#levels - 1; ; level--) {
      let next = words[node + NEXT + level]!
      while (next !== 0 && (this.#compare(next, key) || sequenceMax - this.sequenceOf(next)) < 0) {
        node = next
        next = words[node + NEXT + level]!
      }
      if (level === 0) return next
    }
  }

  /** Links a new node into its levels. The node is placed before older versions of the same key. */
  #link(node: number, levels: number, bytes: Buffer, keyStart: number, keyEnd: number): void {
    const { words } = this
    this.#findBefore(node, levels, bytes, keyStart, keyEnd)
    while (this.#levels < levels) this.#before[this.#levels++] = 0
    words[node + PREVIOUS] = this.#before[0]!
    for (let level = 0; level < levels; level++) {
      const link = this.#before[level]! + NEXT + level
      words[node + NEXT + level] = words[link]!
      words[link] = node
    }
    const next = words[node + NEXT]!
    if (next !== 0) words[next + PREVIOUS] = node
  }

  /**
   * For each level of a new node, finds the last node whose key is less than the key of `node`, and stores
   * this node in `#before`.
   */
  #findBefore(node: number, levels: number, bytes: Buffer, keyStart: number, keyEnd: number): void {
    const { words } = this
    const word0 = words[node + KEY_WORD_0]!
    const word1 = words[node + KEY_WORD_1]!
    const word2 = words[node + KEY_WORD_2]!
    const word3 = words[node + KEY_WORD_3]!
    const hint = this.#hints[word0 >>> 24]!
    this.#hints[word0 >>> 24] = node
    if (
      levels === 1 &&
      hint !== 0 &&
      this.#isBefore(hint, bytes, keyStart, keyEnd, word0, word1, word2, word3)
    ) {
      const next = words[hint + NEXT]!
      this.#before[0] = hint
      if (next === 0 || !this.#isBefore(next, bytes, keyStart, keyEnd, word0, word1, word2, word3)) return
    }
    let before = 0
    // The node at which the search has stopped on the level above need not be compared again.
    let after = 0
    for (let level = this.#levels - 1; level >= 0; level--) {
      let next = words[before + NEXT + level]!
      while (next !== after && this.#isBefore(next, bytes, keyStart, keyEnd, word0, word1, word2, word3)) {
        before = next
        next = words[before + NEXT + level]!
      }
      this.#before[level] = before
      after = next
    }
  }

  /**
   * Returns true if the key of the node is less than `key[start, end)`. `word0` to `word3` are the first 16
   * bytes of `key[start, end)`.
   */
  #isBefore(
    node: number,
    key: Buffer,
    start: number,
    end: number,
    word0: number,
    word1: number,
    word2: number,
    word3: number,
  ): boolean {
    const { words } = this
    const nodeWord0 = words[node + KEY_WORD_0]!
    if (nodeWord0 !== word0) return nodeWord0 < word0
    const nodeWord1 = words[node + KEY_WORD_1]!
    if (nodeWord1 !== word1) return nodeWord1 < word1
    const nodeWord2 = words[node + KEY_WORD_2]!
    if (nodeWord2 !== word2) return nodeWord2 < word2
    const nodeWord3 = words[node + KEY_WORD_3]!
    if (nodeWord3 !== word3) return nodeWord3 < word3
    const nodeStart = words[node + KEY_START]!
    const nodeLength = words[node + KEY_LENGTH]! & KEY_LENGTH_MASK
    const equal = Math.min(16, nodeLength, end - start)
    const chunk = this.chunks[words[node + CHUNK]!]!
    return compareRanges(chunk, nodeStart + equal, nodeStart + nodeLength, key, start + equal, end) < 0
  }

  #compare(node: number, key: Buffer): number {
    const { words } = this
    const nodeStart = words[node + KEY_START]!
    const nodeEnd = nodeStart + (words[node + KEY_LENGTH]! & KEY_LENGTH_MASK)
    return compareRanges(this.chunks[words[node + CHUNK]!]!, nodeStart, nodeEnd, key, 0, key.length)
  }

  #hasKey(node: number, key: Buffer): boolean {
    const { words } = this
    const start = words[node + KEY_START]!
    const end = start + (words[node + KEY_LENGTH]! & KEY_LENGTH_MASK)
    return isSameKey(this.chunks[words[node + CHUNK]!]!, start, end, key, 0, key.length)
  }

  #makeRoom(words: number): void {
    if (this.#wordsUsed + words <= this.words.length) return
    const larger = new Uint32Array(this.words.length * 2)
    larger.set(this.words)
    freeNow(this.words)
    this.words = larger
  }

  /** Returns a random number of levels for a new node. The chance of each further level is one in four. */
  #randomLevels(): number {
    let random = this.#random
    random ^= random << 13
    random ^= random >>> 17
    random ^= random << 5
    this.#random = random
    let levels = 1
    for (let bits = random >>> 0; levels < LEVELS_MAX && (bits & 3) === 0; bits >>>= 2) levels++
    return levels
  }
}

export class SkipListCursor extends LsmCursor {
  readonly #list: SkipList
  #node = 0
  /**
   * This field is never read. It is written so that the JavaScript engine does not optimise away the reads of
   * `#prefetch`.
   */
  prefetched = 0

  constructor(list: SkipList) {
    super()
    this.#list = list
  }

  seek(key: Buffer | undefined): PendingLoad {
    this.#moveTo(key ? this.#list.firstFrom(key) : this.#list.words[NEXT]!)
    return undefined
  }

  seekBefore(key: Buffer | undefined): PendingLoad {
    const next = key ? this.#list.firstFrom(key) : 0
    this.#moveTo(next === 0 ? this.#list.last() : this.#list.words[next + PREVIOUS]!)
    return undefined
  }

  next(): PendingLoad {
    const next = this.#list.words[this.#node + NEXT]!
    this.#prefetch(next)
    this.#moveTo(next)
    return undefined
  }

  previous(): PendingLoad {
    this.#moveTo(this.#list.words[this.#node + PREVIOUS]!)
    return undefined
  }

  /**
   * Reads a byte of the next entry's key, and a word of the node after that entry. The processor then loads
   * both into its cache while the caller works on the current entry. Neighbours in the list are far apart in
   * memory, so the processor would otherwise have to wait for them. These reads make a flush a fifth faster.
   */
  #prefetch(node: number): void {
    const { words, chunks } = this.#list
    const next = words[node + NEXT]!
    if (next === 0) return
    this.prefetched = chunks[words[next + CHUNK]!]![words[next + KEY_START]!]! + words[words[next + NEXT]!]!
  }

  #moveTo(node: number): void {
    this.#node = node
    this.isValid = node !== 0
    if (node === 0) return
    const { words, chunks } = this.#list
    const keyLength = words[node + KEY_LENGTH]!
    const chunk = chunks[words[node + CHUNK]!]!
    this.high = words[node + KEY_WORD_0]!
    this.low = words[node + KEY_WORD_1]!
    this.key = chunk
    this.keyStart = words[node + KEY_START]!
    this.keyEnd = this.keyStart + (keyLength & KEY_LENGTH_MASK)
    this.kind = keyLength >>> KIND_SHIFT
    this.sequence = this.#list.sequenceOf(node)
    this.value = chunk
    this.valueStart = words[node + VALUE_START]!
    this.valueEnd = this.valueStart + words[node + VALUE_LENGTH]!
  }
}
