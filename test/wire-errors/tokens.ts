/** The error codes of delegation tokens, each with requests that cause it. */
import type { BrokerOptions } from '../../src/index.ts'
import { CreateDelegationToken } from '../../src/protocol/messages/create-delegation-token.ts'
import { ExpireDelegationToken } from '../../src/protocol/messages/expire-delegation-token.ts'
import { RenewDelegationToken } from '../../src/protocol/messages/renew-delegation-token.ts'
import { SaslAuthenticate } from '../../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../src/protocol/messages/sasl-handshake.ts'
import type { WireEnvironment, WireError } from './environment.ts'

const withTokens: BrokerOptions['config'] = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.jaas.config': 'PlainLoginModule required user_alice="a" user_bob="b";',
  'delegation.token.secret.key': 'a key',
}
const anyToken = { renewers: [], maxLifetimeMs: -1 }
const unknown = { hmac: Buffer.alloc(64), renewPeriodMs: -1 }

async function logIn(stage: WireEnvironment, user: string) {
  const ask = await stage.connect()
  await ask(SaslHandshake, 1, { mechanism: 'PLAIN' })
  await ask(SaslAuthenticate, 2, { authBytes: Buffer.from(`\0${user}\0${user[0]}`) })
  return ask
}

async function startAs(stage: WireEnvironment, user: string, config: BrokerOptions['config'] = {}) {
  await stage.start({ ...withTokens, ...config })
  return logIn(stage, user)
}

export const tokenErrors: readonly WireError[] = [
  {
    error: 'DELEGATION_TOKEN_AUTH_DISABLED',
    when: 'the broker has no key for tokens',
    make: async stage =>
      (await startAs(stage, 'alice', { 'delegation.token.secret.key': '' }))(
        CreateDelegationToken,
        3,
        anyToken,
      ),
  },
  {
    error: 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED',
    when: 'a client asks for a token without a login',
    make: async stage => (await stage.start())(CreateDelegationToken, 3, anyToken),
  },
  {
    error: 'DELEGATION_TOKEN_NOT_FOUND',
    when: 'nobody has a token with this secret',
    make: async stage => (await startAs(stage, 'alice'))(RenewDelegationToken, 2, unknown),
  },
  {
    error: 'DELEGATION_TOKEN_OWNER_MISMATCH',
    when: 'a client renews the token of another user',
    async make(stage) {
      const alice = await startAs(stage, 'alice')
      const { hmac } = await alice(CreateDelegationToken, 3, anyToken)
      await (await logIn(stage, 'bob'))(RenewDelegationToken, 2, { hmac, renewPeriodMs: -1 })
    },
  },
  {
    error: 'DELEGATION_TOKEN_EXPIRED',
    when: 'a client renews a token that has expired',
    async make(stage) {
      const alice = await startAs(stage, 'alice')
      const { hmac } = await alice(CreateDelegationToken, 3, anyToken)
      await alice(ExpireDelegationToken, 2, { hmac, expiryTimePeriodMs: 0 })
      await alice(RenewDelegationToken, 2, { hmac, renewPeriodMs: -1 })
    },
  },
  {
    error: 'DELEGATION_TOKEN_AUTHORIZATION_FAILED',
    when: 'a client creates a token for another user without the right',
    async make(stage) {
      const rules = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
      const other = { ownerPrincipalType: 'User', ownerPrincipalName: 'bob' }
      await (await startAs(stage, 'alice', rules))(CreateDelegationToken, 3, { ...anyToken, ...other })
    },
  },
  {
    error: 'INVALID_PRINCIPAL_TYPE',
    when: 'somebody other than a user shall renew a token',
    async make(stage) {
      const renewers = [{ principalType: 'Group', principalName: 'admins' }]
      await (await startAs(stage, 'alice'))(CreateDelegationToken, 3, { ...anyToken, renewers })
    },
  },
]
