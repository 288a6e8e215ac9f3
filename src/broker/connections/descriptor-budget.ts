/**
 * Divides the file descriptors of the process. Segment files get at most half of them. A few are kept in
 * reserve for logs and administration, and connections get the rest. Of that rest, services and the port for
 * health get only a share, so that Kafka's clients and other brokers can always connect.
 *
 * The operating system assigns the lowest free descriptor to each new connection. The number of this
 * descriptor therefore shows how many descriptors are in use, and the broker does not need to count them.
 */
import type { LogDirectory } from '../../storage/directory/log-directory.ts'

export interface DescriptorBudgetOptions {
  /**
   * The largest number of file descriptors that the process may open, or undefined if the operating system
   * does not report it.
   */
  max: number | undefined
  /** The number of descriptors that neither connections nor segment files may use. */
  reserve: number
  /** The number of segment files that all log directories together may keep open. */
  filesMax: number
  /** Returns how many more segment files may be opened before the limit on open segment files is reached. */
  unopenedFiles: () => number
}

/** Roughly what an idle broker has open: listeners, journals, and the descriptors of its event loops. */
const IDLE_DESCRIPTORS = 40
/** A start recovers this many logs at once, and each opens a file beside its segments. */
const RECOVERY_DESCRIPTORS = 16
/** A busy journal has eight files, and opens each in three ways. */
const JOURNAL_DESCRIPTORS = 24
const SERVICES_SHARE = 0.6
/** The part that one service may take of what the other services leave. */
const SINGLE_SERVICE_SHARE = 0.9
const HEALTH_PORT_SHARE = 0.1
const WAITING_SHARE = 0.1
/** The number of connections below which no share falls. */
const SHARE_MIN = 4

/** Decides whether a new connection may stay open. */
export class DescriptorBudget {
  readonly #options: DescriptorBudgetOptions

  constructor(options: DescriptorBudgetOptions) {
    this.#options = options
  }

  /**
   * Returns whether a new connection may keep its file descriptor. This is the case if enough descriptors
   * remain for segment files and the reserve.
   */
  mayBeTaken(descriptor: number | undefined): boolean {
    return this.#leaves(this.#options.reserve, descriptor)
  }

  /**
   * Returns the same for a connection of the HTTP port. These may use half of the reserve, so that health and
   * metrics can be read while other clients take all other descriptors.
   */
  mayBeTakenByHttp(descriptor: number | undefined): boolean {
    return this.#leaves(this.#options.reserve / 2, descriptor)
  }

  /** Returns whether a service with `own` connections may have one more, beside those of other services. */
  mayBeTakenByService(own: number, others: number): boolean {
    return own < serviceRoomOf(this.#connectionsMax, others)
  }

  /** The number of connections that the port for health may keep, including those of the console. */
  get healthPortMax(): number {
    return shareOf(this.#connectionsMax, HEALTH_PORT_SHARE)
  }

  /** The number of connections that may wait for a limit. */
  get waitingMax(): number {
    return shareOf(this.#connectionsMax, WAITING_SHARE)
  }

  get #connectionsMax(): number {
    const { max = Infinity, reserve, filesMax } = this.#options
    return max - reserve - filesMax - IDLE_DESCRIPTORS
  }

  #leaves(reserve: number, descriptor: number | undefined): boolean {
    const { max, unopenedFiles } = this.#options
    if (max === undefined || descriptor === undefined) return true
    return descriptor < max - reserve - unopenedFiles()
  }
}

/** Returns how many of the process's connections one service may have, beside those of other services. */
export function serviceRoomOf(connectionsMax: number, others: number): number {
  return SINGLE_SERVICE_SHARE * (shareOf(connectionsMax, SERVICES_SHARE) - others)
}

function shareOf(connectionsMax: number, share: number): number {
  return Math.max(SHARE_MIN, Math.floor(share * connectionsMax))
}

/** Returns how many segment files each log directory may keep open. */
export function openFilesMaxOf(
  wanted: number,
  descriptorsMax: number | undefined,
  directories: number,
): number {
  if (descriptorsMax === undefined) return wanted
  const needed = IDLE_DESCRIPTORS + RECOVERY_DESCRIPTORS + JOURNAL_DESCRIPTORS * directories
  const available = Math.min(descriptorsMax / 2, descriptorsMax - needed)
  return Math.max(1, Math.min(wanted, Math.floor(available / directories)))
}

/**
 * Returns how many more segment files all log directories together may open. Each directory has its own
 * limit.
 */
export function unopenedFilesOf(directories: readonly LogDirectory[]): number {
  const unopened = directories.map(({ environment: { handles } }) => Math.max(0, handles.max - handles.open))
  return unopened.reduce((sum, files) => sum + files, 0)
}
