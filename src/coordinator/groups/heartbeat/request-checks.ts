/** The checks of a heartbeat that need no group, and are the same for all types of groups. */
import { KafkaError } from '../../../protocol/errors.ts'
import { JOIN_EPOCH, type MemberIdentity, STATIC_LEAVE_EPOCH } from './members.ts'

export interface HeartbeatRequest extends MemberIdentity {
  readonly groupId: string
  readonly memberEpoch: number
  readonly rackId: string | null
  readonly rebalanceTimeoutMs: number
}

/** The client that sends a heartbeat. */
export interface HeartbeatClient {
  readonly clientId: string
  readonly clientHost: string
}

/** The value of `rebalanceTimeoutMs` that means "as before". */
const SAME_TIMEOUT = -1

export function requireValidRequest(isValid: boolean, text: string): void {
  if (!isValid) throw new KafkaError('INVALID_REQUEST', text)
}

export function requireValidHeartbeat(request: HeartbeatRequest): void {
  const { memberId, groupId, instanceId, rackId, memberEpoch, rebalanceTimeoutMs } = request
  for (const [name, id] of Object.entries({ memberId, groupId, instanceId, rackId }))
    requireValidRequest(id?.trim() !== '', `The ${name} is empty.`)
  requireValidRequest(memberEpoch >= STATIC_LEAVE_EPOCH, 'The memberEpoch is below -2.')
  requireValidRequest(
    memberEpoch !== STATIC_LEAVE_EPOCH || instanceId !== null,
    'Epoch -2 requires an instanceId.',
  )
  const hasTimeout = rebalanceTimeoutMs !== SAME_TIMEOUT
  requireValidRequest(
    memberEpoch !== JOIN_EPOCH || hasTimeout,
    'A join request requires a rebalanceTimeoutMs.',
  )
}

/** Returns the metadata that members of all types have, after a request. */
export function commonMetadataOf(
  request: HeartbeatRequest,
  { clientId, clientHost }: HeartbeatClient,
  before: { instanceId: string | null; rackId: string | null; rebalanceTimeoutMs: number },
) {
  const { rebalanceTimeoutMs } = request.rebalanceTimeoutMs === SAME_TIMEOUT ? before : request
  const instanceId = request.instanceId ?? before.instanceId
  return { instanceId, rackId: request.rackId ?? before.rackId, clientId, clientHost, rebalanceTimeoutMs }
}
