/** The error codes of logins and of changes of users, each with requests that cause it. */
import { AlterUserScramCredentials } from '../../src/protocol/messages/alter-user-scram-credentials.ts'
import { SaslAuthenticate } from '../../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../src/protocol/messages/sasl-handshake.ts'
import type { WireError } from './environment.ts'

const deletion = (name: string, mechanism: number) => ({ deletions: [{ name, mechanism }], upsertions: [] })

export const loginErrors: readonly WireError[] = [
  {
    error: 'ILLEGAL_SASL_STATE',
    when: 'a client wants to log in to a listener without logins',
    make: async stage => (await stage.start())(SaslHandshake, 1, { mechanism: 'PLAIN' }),
  },
  {
    error: 'SASL_AUTHENTICATION_FAILED',
    when: 'a password is wrong',
    async make(stage) {
      const ask = await stage.start({
        'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
        'sasl.enabled.mechanisms': 'PLAIN',
        'connection.failed.authentication.delay.ms': 0,
      })
      await ask(SaslHandshake, 1, { mechanism: 'PLAIN' })
      await ask(SaslAuthenticate, 2, { authBytes: Buffer.from('\0alice\0wrong') })
    },
  },
  {
    error: 'UNACCEPTABLE_CREDENTIAL',
    when: 'a user has no name',
    make: async stage => (await stage.start())(AlterUserScramCredentials, 0, deletion('', 1)),
  },
  {
    error: 'UNSUPPORTED_SASL_MECHANISM',
    when: 'a password is for an unknown mechanism',
    make: async stage => (await stage.start())(AlterUserScramCredentials, 0, deletion('alice', 9)),
  },
]
