/**
 * Stores the contents of a file in memory, in pages of 16 KiB. A page is allocated when it is first written,
 * so a preallocated file of 64 MiB needs almost no memory. Bytes that were never written are zero. A clone
 * shares the pages of the original. If one of the two changes a shared page, it copies the page first.
 */

const PAGE_BYTES = 16_384
const ZEROS = Buffer.alloc(PAGE_BYTES)

export class SparseBytes {
  #size = 0
  readonly #pages: Map<number, Buffer>
  /** The page numbers of all pages that are not shared with a clone. */
  readonly #own = new Set<number>()

  constructor(pages = new Map<number, Buffer>()) {
    this.#pages = pages
  }

  get size(): number {
    return this.#size
  }

  /**
   * Reads bytes into `into`, beginning at `position`. Returns the number of bytes read. This number is
   * smaller than the length of `into` only at the end of the contents.
   */
  read(position: number, into: Uint8Array): number {
    const length = Math.max(0, Math.min(into.length, this.#size - position))
    for (let done = 0; done < length;) {
      const inPage = (position + done) % PAGE_BYTES
      const count = Math.min(PAGE_BYTES - inPage, length - done)
      const page = this.#pages.get((position + done - inPage) / PAGE_BYTES)
      if (page) into.set(page.subarray(inPage, inPage + count), done)
      else into.fill(0, done, done + count)
      done += count
    }
    return length
  }

  write(position: number, bytes: Uint8Array): void {
    for (let done = 0; done < bytes.length;) {
      const inPage = (position + done) % PAGE_BYTES
      const count = Math.min(PAGE_BYTES - inPage, bytes.length - done)
      const number = (position + done - inPage) / PAGE_BYTES
      const part = count === bytes.length ? bytes : bytes.subarray(done, done + count)
      // The journal fills its files with zeros. They need no page.
      const staysEmpty = count === PAGE_BYTES && !this.#pages.has(number) && ZEROS.equals(part)
      if (!staysEmpty) this.#writablePage(number).set(part, inPage)
      done += count
    }
    this.grow(position + bytes.length)
  }

  /** Extends the contents to at least `size` bytes. New bytes are zero. */
  grow(size: number): void {
    if (size > this.#size) this.#size = size
  }

  truncate(size: number): void {
    if (size < this.#size) {
      const inPage = size % PAGE_BYTES
      const last = (size - inPage) / PAGE_BYTES
      for (const number of this.#pages.keys()) if (number > last) this.#pages.delete(number)
      if (this.#pages.has(last)) this.#writablePage(last).fill(0, inPage)
    }
    this.#size = size
  }

  clone(): SparseBytes {
    const copy = new SparseBytes(new Map(this.#pages))
    this.#own.clear()
    copy.#size = this.#size
    return copy
  }

  #writablePage(number: number): Buffer {
    const found = this.#pages.get(number)
    if (found && this.#own.has(number)) return found
    const page = found ? Buffer.from(found) : Buffer.alloc(PAGE_BYTES)
    this.#pages.set(number, page)
    this.#own.add(number)
    return page
  }
}
