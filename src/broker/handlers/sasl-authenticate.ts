/** SaslAuthenticate: passes a message of the login on to its mechanism, and returns the answer. */
import { ErrorCode } from '../../protocol/errors.ts'
import { SaslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { handler } from '../dispatch/handler.ts'

export const saslAuthenticate = handler(SaslAuthenticate, {
  versions: [0, 2],
  kind: 'dialog',
  handle({ authBytes }, { session: { login } }) {
    if (login) return login.authenticate(authBytes)
    const errorMessage = 'SASL is not enabled on this listener'
    return { errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage, authBytes: Buffer.alloc(0) }
  },
})
