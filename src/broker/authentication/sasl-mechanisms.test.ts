import { beforeEach, describe, expect, test } from 'vitest'
import { accessController } from '../../../test/support/fakes/access-controller.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { usersOf } from '../../../test/support/fakes/users.ts'
import { silentLogger } from '../../base/logger.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { logInWithScram } from '../../client/scram-login.ts'
import { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { credentialFrom, ScramMechanism, saltPassword } from '../../security/credentials.ts'
import type { Login } from '../../security/sasl/mechanism.ts'
import { loadConfig } from '../../settings/load.ts'
import { DelegationTokenIssuer } from './delegation-token-issuer.ts'
import { type MechanismParts, saslMechanisms } from './sasl-mechanisms.ts'

const { SHA_256 } = ScramMechanism
const [oldPassword, newPassword] = await Promise.all(
  ['old', 'new'].map(async (password, seed) =>
    credentialFrom(SHA_256, await saltPassword(SHA_256, password, new SeededRandom(seed))),
  ),
)

let metadata: MetadataImage
let tokens: DelegationTokenIssuer
let parts: MechanismParts
beforeEach(() => {
  metadata = new MetadataImage()
  metadata.credentials.replay('alice', SHA_256, oldPassword!)
  const cluster = accessController(metadata)
  const config = loadConfig({ overrides: { 'delegation.token.secret.key': 'a key' } })
  const own = {
    config,
    users: usersOf(config, metadata),
    clock: new ManualClock(0),
    random: new SeededRandom(1),
    logger: silentLogger,
  }
  tokens = new DelegationTokenIssuer({
    ...own,
    cluster,
    tasks: strictTasks(own.clock),
    time: new RetentionClock(own.clock),
  })
  const fail = () => Promise.reject(new Error('no network'))
  parts = {
    ...own,
    readDocument: fail,
    onClose: () => {},
    credentials: metadata.credentials,
    tokens,
  }
})

/** Logs in with PLAIN. Calls `change` while the broker hashes the password. */
async function logInWithPlain(change: () => void): Promise<Login | undefined> {
  const exchange = saslMechanisms.PLAIN!(parts, 'PLAINTEXT').begin(new AbortController().signal)
  const step = exchange.take(Buffer.from('\0alice\0old'))
  change()
  return (await step).login
}

/** Logs in with SCRAM. Calls `change` when the client has got the challenge. */
async function logInWith(
  account: { user: string; password: string; isToken: boolean },
  change: () => unknown,
): Promise<Login | undefined> {
  const exchange = saslMechanisms['SCRAM-SHA-256']!(parts, 'PLAINTEXT').begin(new AbortController().signal)
  let login: Login | undefined
  const send = async (message: Buffer) => {
    const step = await exchange.take(message)
    login = step.login
    if (!login) await change()
    return step.response
  }
  await logInWithScram(send, { ...account, hashName: 'sha256' }, new SeededRandom(2))
  return login
}

describe.each([
  ['PLAIN', logInWithPlain],
  [
    'SCRAM-SHA-256',
    (change: () => void) => logInWith({ user: 'alice', password: 'old', isToken: false }, change),
  ],
])('a login with %s that is under way', (_, logIn) => {
  test('succeeds, and ends when the user is deleted', async () => {
    const login = await logIn(() => {})
    expect([login?.user, login?.isRevoked?.()]).toEqual(['alice', false])
    metadata.credentials.replay('alice', SHA_256, null)
    expect(login?.isRevoked?.()).toBe(true)
  })

  test.each([
    ['is deleted', [null]],
    ['is deleted and created again', [null, newPassword!]],
    ['gets another password', [newPassword!]],
  ])('fails if the user %s', async (_, changes) => {
    const change = () => {
      for (const credential of changes) metadata.credentials.replay('alice', SHA_256, credential)
    }
    await expect(logIn(change)).rejects.toThrow('Authentication failed')
  })
})

test('a login with a delegation token fails if the token is ended meanwhile', async () => {
  const alice = 'User:alice'
  const { tokenId, secret } = await tokens.create({ owner: alice, requester: alice, renewers: [] }, -1)
  const account = { user: tokenId, password: secret.toString('base64'), isToken: true }
  expect(await logInWith(account, () => {})).toMatchObject({ user: 'alice', isByToken: true })
  await expect(logInWith(account, () => tokens.expire(secret, alice, -1))).rejects.toThrow(
    'Authentication failed',
  )
})
