/** RestoreSubscription: the subscription acts as its saved user, so only an administrator may restore it. */
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { RestoreSubscription } from '../../protocol/messages/restore-subscription.ts'
import { handler } from '../dispatch/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const restoreSubscription = handler(RestoreSubscription, {
  versions: [0, 0],
  notes: '`loggerhead remote restore`',
  async handle({ subscription }, { broker }) {
    try {
      if (!broker.subscriptions) throw new KafkaError('INVALID_REQUEST', 'this broker has no event bus')
      return { errorCode: ErrorCode.NONE, outcome: await broker.subscriptions.restore(subscription) }
    } catch (error) {
      return wireErrorOf(error, broker)
    }
  },
})
