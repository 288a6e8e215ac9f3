/**
 * The offsets of the state that the members of a streams group have on disk, as they have reported them. The
 * assignor prefers a member that has the state of a task. Reports are not stored, because members repeat
 * them.
 */
import type { StreamsGroupHeartbeat } from '../../../protocol/messages/streams-group-heartbeat.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { estimateHeapBytes } from '../group-memory.ts'
import { requireStorable } from '../heartbeat/record-format.ts'

type Sent = Pick<RequestOf<typeof StreamsGroupHeartbeat>, 'taskOffsets' | 'taskEndOffsets'>

export interface TaskReport {
  readonly taskOffsets: NonNullable<Sent['taskOffsets']>
  readonly taskEndOffsets: NonNullable<Sent['taskEndOffsets']>
  /** An estimate of the memory that the report takes. */
  readonly bytes: number
}

const NO_REPORT: TaskReport = { taskOffsets: [], taskEndOffsets: [], bytes: 0 }
/** A partition and an offset. */
const TASK_OFFSET_BYTES = 12

export class TaskReports {
  readonly #byMember = new Map<string, TaskReport>()
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  of(memberId = ''): TaskReport {
    return this.#byMember.get(memberId) ?? NO_REPORT
  }

  set(memberId: string, report: TaskReport): void {
    this.delete(memberId)
    this.#bytes += report.bytes
    if (report !== NO_REPORT) this.#byMember.set(memberId, report)
  }

  delete(memberId: string): void {
    this.#bytes -= this.of(memberId).bytes
    this.#byMember.delete(memberId)
  }
}

/**
 * Returns a member's report after a heartbeat. Throws if it is above `bytesMax`, because each description of
 * the group repeats it.
 */
export function reportAfter(sent: Sent, before: TaskReport, bytesMax: number): TaskReport {
  if (!sent.taskOffsets && !sent.taskEndOffsets) return before
  const taskOffsets = sent.taskOffsets ?? before.taskOffsets
  const taskEndOffsets = sent.taskEndOffsets ?? before.taskEndOffsets
  const all = [...taskOffsets, ...taskEndOffsets]
  const length = all.reduce((sum, { subtopologyId }) => sum + subtopologyId.length + TASK_OFFSET_BYTES, 0)
  requireStorable('list of task offsets', [], length, bytesMax)
  return { taskOffsets, taskEndOffsets, bytes: estimateHeapBytes(all) }
}
