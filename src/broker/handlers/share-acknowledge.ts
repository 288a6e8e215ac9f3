/**
 * ShareAcknowledge: accepts, releases or rejects records that a share group's member has acquired, or renews
 * their locks (KIP-932, KIP-1222). The response leaves when that is durable.
 */
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { ShareAcknowledge } from '../../protocol/messages/share-acknowledge.ts'
import { handler } from '../dispatch/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import { acknowledge, requireShareRequester, shareResultsByTopic } from '../share-groups/acknowledge.ts'
import { CLOSE_EPOCH, OPEN_EPOCH } from '../share-groups/share-sessions.ts'

export const shareAcknowledge = handler(ShareAcknowledge, {
  versions: [1, 2],
  async handle(request, context) {
    const { broker } = context
    const { sessions, queues } = broker.shareGroups
    const { shareSessionEpoch: epoch } = request
    try {
      const sender = requireShareRequester(request, context)
      if (epoch === OPEN_EPOCH)
        throw new KafkaError('INVALID_SHARE_SESSION_EPOCH', 'Only ShareFetch can open a session.')
      const session = sessions.resume(sender.groupId, sender.memberId, epoch, context.session)
      const acknowledged = await acknowledge(request, sender, context)
      if (epoch === CLOSE_EPOCH) await sessions.close(session)
      const acquisitionLockTimeoutMs = queues.settingsOf(sender.groupId).lockMs
      const { responses, nodeEndpoints } = shareResultsByTopic(acknowledged.values(), context)
      return { errorCode: ErrorCode.NONE, acquisitionLockTimeoutMs, responses, nodeEndpoints }
    } catch (error) {
      return { ...wireErrorOf(error, broker), responses: [], nodeEndpoints: [] }
    }
  },
})
