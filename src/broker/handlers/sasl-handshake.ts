/**
 * SaslHandshake: begins a login. The client names its mechanism, and gets the names of all mechanisms that
 * the listener has.
 */
import { ErrorCode } from '../../protocol/errors.ts'
import { SaslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { handler } from '../dispatch/handler.ts'

export const saslHandshake = handler(SaslHandshake, {
  versions: [0, 1],
  kind: 'dialog',
  handle({ mechanism }, { session: { login }, version }) {
    return login?.handshake(mechanism, version) ?? { errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] }
  },
})
