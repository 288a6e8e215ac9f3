/** The method of etcd's service `Maintenance` that shows, raises and ends alarms. */
import { AlarmType } from '../../../kv/machine/alarms.ts'
import { ResponseHeader } from '../../../kv/messages.ts'
import { int64, message, repeated, unsignedId64 } from '../../../protocol/protobuf/protobuf-message.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { unary } from './method.ts'

const Action = { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 } as const
const memberId = { name: 'memberID' }
/** The names that etcd has for the alarms. */
const values = { NONE: AlarmType.NONE, NOSPACE: AlarmType.NO_SPACE, CORRUPT: AlarmType.CORRUPT }
export const AlarmRequest = {
  action: int64(1, { values: Action }),
  memberId: unsignedId64(2, memberId),
  alarm: int64(3, { values }),
}
export const AlarmResponse = {
  header: message(1, ResponseHeader),
  alarms: repeated(message(2, { memberId: unsignedId64(1, memberId), alarm: int64(2, { values }) })),
}

export function alarmMethod(node: KvServingNode) {
  const { region } = node.store
  return unary(AlarmRequest, AlarmResponse, async ({ action, memberId, alarm }) => {
    if (action === Action.ACTIVATE || action === Action.DEACTIVATE) {
      const change = { memberId, alarm, isRaised: action === Action.ACTIVATE }
      const { alarm: changed } = await region.propose({ alarm: change })
      return { header: headerOf(node), alarms: changed ? [changed] : [] }
    }
    await region.whenCurrent()
    const alarms = region.machine.alarms.filter(one => alarm === AlarmType.NONE || one.alarm === alarm)
    return { header: headerOf(node), alarms }
  })
}
