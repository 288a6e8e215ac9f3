/**
 * The two files through which `loggerhead status` and `loggerhead stop` talk to the process that has locked a
 * data folder. A user who may write to the folder may stop the process, so this needs no port, no login and
 * no signal (docs/decisions/operations.md).
 *
 *     `.process`        the process writes its state and its addresses, as JSON
 *     `.stop-request`   `loggerhead stop` creates this empty file, and the process looks for it
 *
 * Invariant: only the lock says whether a process runs. Both files may be left over from an earlier process,
 * so they are never synced, and a reader compares the process id with that of the lock's holder.
 */
import { alignedDelay, type Clock } from '../../base/clock.ts'
import { type Disk, readIfExists, removeIfExists } from '../../base/disk.ts'
import type { Address } from '../../base/network.ts'

const RECORD_FILE = '.process'
const REQUEST_FILE = '.stop-request'
const POLL_MS = 250

/** The state and the addresses of a process. */
export interface ProcessRecord {
  readonly pid: number
  readonly state: 'starting' | 'ready' | 'stopping'
  /** The addresses for Kafka's clients. They are known when the process is ready. */
  readonly listeners?: readonly Address[]
  /** The addresses for health and metrics. */
  readonly http?: readonly Address[]
  /** The addresses of the services, by the name of their port. */
  readonly ports?: Readonly<Record<string, readonly Address[]>>
  /** The log file of a detached process. */
  readonly log?: string | undefined
  /** The number of nodes, if this is the process of `loggerhead start --nodes`. */
  readonly nodes?: number | undefined
  /** Whether `loggerhead start --nodes` starts this process again when it ends. */
  readonly isSupervised?: boolean | undefined
}

/** Replaces the record at once, so that no reader sees a part of it. */
export async function writeProcessRecord(disk: Disk, folder: string, record: ProcessRecord): Promise<void> {
  const path = `${folder}/${RECORD_FILE}`
  const file = await disk.open(`${path}.tmp`, { mode: 'replace' })
  await file.write(0, [Buffer.from(`${JSON.stringify(record)}\n`)]).finally(() => file.close())
  await disk.rename(`${path}.tmp`, path)
}

/** Returns the record of the process with this id, if the folder has one. */
export async function findProcessRecord(
  disk: Disk,
  folder: string,
  pid: number,
): Promise<ProcessRecord | undefined> {
  const bytes = await readIfExists(disk, `${folder}/${RECORD_FILE}`)
  try {
    const record: ProcessRecord = JSON.parse(String(bytes))
    return record.pid === pid ? record : undefined
  } catch {
    // The file is missing, or a power cut has emptied it.
    return undefined
  }
}

/** Asks the process of a folder to stop. The file is empty, so it also fits on a full disk. */
export async function requestStop(disk: Disk, folder: string): Promise<void> {
  await (await disk.open(`${folder}/${REQUEST_FILE}`, { mode: 'create' })).close()
}

export async function withdrawStop(disk: Disk, folder: string): Promise<void> {
  await removeIfExists(disk, `${folder}/${REQUEST_FILE}`)
}

/**
 * Calls `stop` once, when a request arrives. A request that exists already was meant for an earlier process.
 */
export async function watchForStop(
  disk: Disk,
  clock: Clock,
  folder: string,
  stop: () => void,
): Promise<void> {
  await withdrawStop(disk, folder)
  const look = async () => {
    // The broker itself reports a failing disk.
    if (await disk.exists(`${folder}/${REQUEST_FILE}`).catch(() => false)) stop()
    else lookLater()
  }
  const lookLater = () => void clock.after(alignedDelay(clock, POLL_MS), () => void look(), 'stop-request')
  lookLater()
}
