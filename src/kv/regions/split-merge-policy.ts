/**
 * Decides when a region splits, and when two merge. Pure: the leader of the root tells it the reports of the
 * regions' leaders, and the time.
 */
import type { RegionPiece } from '../machine/region-map.ts'
import { isInSpan } from '../mvcc/keys.ts'
import type { RegionReport } from './messages.ts'

export type SplitMergeStep = { readonly split: Buffer } | { readonly merge: readonly [number, number] }

/** A leader reports this often, unless nothing has happened in its region. */
export const REPORT_MS = 10_000
const SPLIT_BYTES = 64 << 20
const MERGE_BYTES = 16 << 20
/** Requests in each second that take about a fifth of a core, and for how long a region may have them. */
const BUSY_RATE = 2_000
const BUSY_MS = 30_000
/** A region with up to this many requests in each second is quiet. */
const QUIET_RATE = 20
const QUIET_MS = 600_000

interface Known {
  readonly report: RegionReport
  readonly at: number
  readonly busySince: number | undefined
  readonly quietSince: number
}

export class SplitMergePolicy {
  readonly #known = new Map<number, Known>()

  knows(region: number): boolean {
    return this.#known.has(region)
  }

  onReport(report: RegionReport, now: number): void {
    const last = this.#known.get(report.region)
    const wasBusy = last && now - last.at < 2 * REPORT_MS ? last.busySince : undefined
    const busySince = report.rate >= BUSY_RATE ? (wasBusy ?? now - REPORT_MS) : undefined
    const quietSince = last && report.rate <= QUIET_RATE ? last.quietSince : now
    this.#known.set(report.region, { report, at: now, busySince, quietSince })
  }

  /** Forgets what is known about a region, because its keys have changed. */
  forget(region: number): void {
    this.#known.delete(region)
  }

  next(pieces: readonly RegionPiece[], now: number): SplitMergeStep | undefined {
    for (const { region, span } of pieces) {
      const known = this.#known.get(region)
      const key = known && findSplitKey(known, now)
      if (key && isInSpan(key, span) && !key.equals(span.from)) return { split: key }
    }
    const quietBytesOf = ({ region }: RegionPiece) => {
      const known = this.#known.get(region)
      return known && now - known.quietSince >= QUIET_MS ? known.report.bytes : Infinity
    }
    const at = pieces.findIndex(
      (one, at) => at > 0 && quietBytesOf(pieces[at - 1]!) + quietBytesOf(one) < MERGE_BYTES,
    )
    return at < 0 ? undefined : { merge: [pieces[at - 1]!.region, pieces[at]!.region] }
  }
}

function findSplitKey({ report, at, busySince }: Known, now: number): Buffer | undefined {
  if (report.bytes > SPLIT_BYTES && report.middleKey.length > 0) return report.middleKey
  const isBusy = busySince !== undefined && at - busySince >= BUSY_MS && now - at < 2 * REPORT_MS
  return isBusy ? findMiddleOfLoad(report.samples) : undefined
}

/**
 * Returns a key that divides the early requests as well as the late ones. There is none for one hot key, or
 * for rising keys: all their load would go to one of the two halves.
 */
function findMiddleOfLoad(samples: readonly Buffer[]): Buffer | undefined {
  const middle = samples.toSorted(Buffer.compare)[samples.length >> 1]
  const divides = (some: readonly Buffer[]) => {
    const below = some.filter(key => key.compare(middle!) < 0).length
    return Math.min(below, some.length - below) >= some.length / 4
  }
  return middle &&
    divides(samples.slice(0, samples.length >> 1)) &&
    divides(samples.slice(samples.length >> 1))
    ? middle
    : undefined
}
