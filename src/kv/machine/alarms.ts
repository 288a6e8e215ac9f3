/**
 * etcd's alarms. They are a part of the replicated state, so every replica refuses the same commands.
 *
 *     NOSPACE   nothing can be added: puts and new leases fail, deletions and compactions do not
 *     CORRUPT   nothing can be changed
 */
import { KvError } from '../errors.ts'
import type { Alarm, AlarmChange, NewKvCommand } from './command.ts'
import { commandCostOf, isReadOnly } from './cost.ts'

export const AlarmType = { NONE: 0, NO_SPACE: 1, CORRUPT: 2 } as const

/** Returns the name that etcd has for an alarm. */
export function nameOfAlarm(alarm: number): string {
  return alarm === AlarmType.NO_SPACE ? 'NOSPACE' : 'CORRUPT'
}

/** Anybody can raise alarms for members that do not exist, so their number has a limit. */
const ALARMS_MAX = 100

/** Returns the alarms after a change, and the one that was raised or has ended. */
export function changeAlarms(
  alarms: readonly Alarm[],
  { isRaised, ...wanted }: AlarmChange,
): { readonly alarms: readonly Alarm[]; readonly changed?: Alarm } {
  const present = alarms.find(one => one.memberId === wanted.memberId && one.alarm === wanted.alarm)
  const others = alarms.filter(one => one !== present)
  if (!isRaised) {
    const ends = present && (present.isTemporary || !wanted.isTemporary)
    return ends ? { alarms: others, changed: present } : { alarms }
  }
  if (wanted.alarm !== AlarmType.NO_SPACE && wanted.alarm !== AlarmType.CORRUPT) return { alarms }
  if (present && (wanted.isTemporary || !present.isTemporary)) return { alarms, changed: present }
  if (others.length >= ALARMS_MAX) throw new KvError('TOO_MANY_REQUESTS')
  return { alarms: [...others, wanted], changed: wanted }
}

/** Throws if an alarm forbids a command. */
export function checkAlarms(alarms: readonly Alarm[], command: NewKvCommand): void {
  if (alarms.length === 0 || command.alarm) return
  // A restored store serves nobody before its revision is bumped, so nobody could end the alarm.
  if (command.restore?.changes?.length === 0 && !command.restore.replaces) return
  if (alarms.some(({ alarm }) => alarm === AlarmType.CORRUPT) && !isReadOnly(command))
    throw new KvError('CORRUPT')
  if (isOutOfSpace(alarms) && commandCostOf(command) > 0) throw new KvError('NO_SPACE')
}

export function isOutOfSpace(alarms: readonly Alarm[]): boolean {
  return alarms.some(({ alarm }) => alarm === AlarmType.NO_SPACE)
}
