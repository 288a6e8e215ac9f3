/**
 * Shows the progress of work that reads files, such as `check`. The work gets `disk`, and needs to know
 * nothing else: a step is done when the files that were named for it have been read to their ends.
 *
 * Invariant: a byte that is read twice counts once, so the bar never passes its total. If the work has
 * read everything and begins again, so does the bar, as a second pass.
 */
import type { Clock } from '../../base/clock.ts'
import { type Disk, type File, type FileOpenOptions, fileSizeOf } from '../../base/disk.ts'
import { ForwardingDisk, forwardingFile } from '../../base/disks/forwarding-disk.ts'
import { isEngineFolder } from '../../storage/directory/engine-folder.ts'
import type { Terminal } from '../terminal.ts'
import { ProgressLine } from './progress.ts'
import { bytesText } from './table.ts'

/** The files of one step. */
interface Reading {
  readonly name: string
  /** The files and folders of the step, as absolute paths. */
  readonly roots: readonly string[]
  /** Whether the folders of the broker's storage engines count. A backup and a repair do without them. */
  readonly withEngines: boolean
  /** How far each file has been read. */
  readonly positions: Map<string, number>
  done: number
  pass: number
  /** Undefined until the files have been measured. */
  total: number | undefined
}

/** The journal is mostly unused room, and the other folders are never read. */
const SKIPPED = /(?:^|[\\/])(?:journal|apache-kafka|copy-remains|lost\+found)(?:[\\/]|$)/
/** Indexes and the like are small, or are rebuilt without being read. A file of locks must not be opened. */
const IGNORED = /(?:\.(?:lock|index|timeindex|txnindex|snapshot|keys|guard)|loggerhead\.log)$/

/** Some small files of a step are never read. */
const COMPLETE_RATIO = 0.98
/** Smaller files are often read twice within one pass. */
const LARGE_BYTES = 1 << 20

export class ReadProgress {
  /** The disk for the work. */
  readonly disk: Disk
  readonly #plain: Disk
  readonly #progress: ProgressLine
  readonly #isShown: boolean
  #reading: Reading | undefined

  constructor(disk: Disk, terminal: Terminal, clock: Clock) {
    this.#plain = disk
    this.#progress = new ProgressLine(terminal, clock)
    this.#isShown = terminal.progressColumns !== undefined
    this.disk = this.#isShown ? new WatchedDisk(disk, (...read) => this.#recordRead(...read)) : disk
  }

  /**
   * Begins a step that reads these files, and those in these folders. They are measured while the work goes
   * on, so nobody needs to wait for the result.
   */
  async begin(name: string, paths: readonly string[], { withEngines = true } = {}): Promise<void> {
    if (!this.#isShown) return
    const roots = paths.map(path => this.#plain.absolute(path))
    const reading: Reading = {
      name,
      roots,
      withEngines,
      positions: new Map(),
      done: 0,
      pass: 1,
      total: undefined,
    }
    this.#reading = reading
    let total = 0
    for (const root of roots) total += await this.#measure(reading, root, '')
    reading.total = total
  }

  /** Removes the line, so that a result can be printed. The next read brings it back. */
  hide(): void {
    this.#progress.end()
  }

  end(): void {
    this.#reading = undefined
    this.#progress.end()
  }

  #recordRead(path: string, position: number, bytes: number): void {
    const reading = this.#reading
    const root = reading?.roots.find(
      one => path === one || (path.startsWith(one) && /[\\/]/.test(path[one.length]!)),
    )
    if (!reading || root === undefined || !isCounted(reading, path.slice(root.length))) return
    if (position === 0 && beginsAgain(reading, path)) {
      reading.positions.clear()
      reading.done = 0
      reading.pass++
    }
    const [before, end] = [reading.positions.get(path) ?? 0, position + bytes]
    if (end > before) {
      reading.positions.set(path, end)
      reading.done += end - before
    }
    const { name, pass, done, total } = reading
    this.#progress.show(() => ({
      name: pass === 1 ? name : `${name}, pass ${pass}`,
      done,
      total,
      amountText: bytesText,
    }))
  }

  /** Returns the bytes in a file or folder. The work itself reports those that cannot be read. */
  async #measure(reading: Reading, root: string, below: string): Promise<number> {
    if (this.#reading !== reading || !isCounted(reading, below)) return 0
    const names = await this.#plain.list(root + below).catch(() => undefined)
    if (!names) return fileSizeOf(this.#plain, root + below).catch(() => 0)
    let bytes = 0
    for (const name of names) bytes += await this.#measure(reading, root, `${below}/${name}`)
    return bytes
  }
}

/** Returns whether the work, which now reads the first byte of this file, has been through all files. */
function beginsAgain({ positions, done, total = Infinity }: Reading, path: string): boolean {
  return done >= total * COMPLETE_RATIO && (positions.get(path) ?? 0) >= LARGE_BYTES
}

function isCounted({ withEngines }: Reading, pathBelowRoot: string): boolean {
  if (!withEngines && isEngineFolder(pathBelowRoot.split(/[\\/]/)[1] ?? '')) return false
  return !SKIPPED.test(pathBelowRoot) && !IGNORED.test(pathBelowRoot)
}

type OnRead = (path: string, position: number, bytes: number) => void

/** Reports the absolute path, the position and the length of every read. */
class WatchedDisk extends ForwardingDisk {
  readonly #onRead: OnRead

  constructor(disk: Disk, onRead: OnRead) {
    super(disk)
    this.#onRead = onRead
  }

  override async open(path: string, options: FileOpenOptions): Promise<File> {
    const file = await super.open(path, options)
    const absolute = this.absolute(path)
    const report = (position: number, bytes: number) => {
      if (bytes > 0) this.#onRead(absolute, position, bytes)
      return bytes
    }
    return forwardingFile(file, {
      read: async (position, into) => report(position, await file.read(position, into)),
      readNow: (position, into) => report(position, file.readNow(position, into)),
    })
  }
}
