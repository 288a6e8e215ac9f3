import { expect, test } from 'vitest'
import { CONSOLE_PORT, ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'
import { aclOf, basicLogin, passwordOf } from '../../../test/support/fixtures/console-users.ts'
import type { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { deleteUser, revokeUsers, setPassword } from '../../client/admin/users.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import type { PasswordLogin } from '../../client/login.ts'
import { KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import { CreateDelegationToken } from '../../protocol/messages/create-delegation-token.ts'
import { AclOperation } from '../../security/acl.ts'
import { accessContextOf, isAllowedOnTopic } from './access.ts'

const DENIED = 'CLUSTER_AUTHORIZATION_FAILED'
const WITHOUT_ACLS = { 'authorizer.class.name': '', 'super.users': '' }
const ALLOWING_EVERYONE = { 'allow.everyone.if.no.acl.found': true, 'super.users': 'User:admin' }

type LogIn = (user: string, login?: Partial<PasswordLogin>) => KafkaClient

/**
 * All requests go to the broker that is not the controller, which must check them before it passes them on.
 */
function play(settings: object, story: (logIn: LogIn, cluster: SimulatedCluster) => Promise<void>) {
  return ConsoleFixture.play(
    async ({ cluster }) => {
      const entry = [...cluster.brokers.values()].find(({ context }) => !context.cluster.isController)!
      const { accounts } = (await entry.context.store.node()).authorizer
      await accounts.change({ grantRole: { user: 'root', role: 'root' } }, undefined)
      await accounts.change({ login: { isEnabled: true } }, undefined)
      const address = { host: `broker-${entry.context.cluster.nodeId}`, port: 9094 }
      const world = cluster.hostFor(9).boot()
      const clients: KafkaClient[] = []
      await story((user, other) => {
        const login = { mechanism: 'SCRAM-SHA-256', user, password: passwordOf(user), ...other } as const
        clients.push(new KafkaClient({ bootstrap: [address], route: () => address, world, login }))
        return clients.at(-1)!
      }, cluster)
      await Promise.all(clients.map(client => client.close()))
    },
    { brokers: 2, users: { root: [], eve: [] }, settings },
  )
}

const tryToSet = async (client: KafkaClient, user: string) =>
  (await setPassword(client, user, 'stolen', client.random))?.error

test.each([
  ['without ACLs', WITHOUT_ACLS],
  ['while everyone is allowed', ALLOWING_EVERYONE],
])('after auth enable %s, users and trust stores are only for the root role', (_, settings) =>
  play(settings, async (logIn, cluster) => {
    const eve = logIn('eve')
    expect([await tryToSet(eve, 'root'), await tryToSet(eve, 'new')]).toEqual([DENIED, DENIED])
    expect((await deleteUser(eve, { name: 'root', mechanisms: [1, 2] }))?.message).toContain('root role')
    expect((await revokeUsers(eve, ['root'])).get('root')?.error).toBe(DENIED)
    const set = async (name: string, value: string) =>
      (await alterConfigs(eve, { type: 'broker', name: '1' }, [{ operation: 'set', name, value }]))?.error
    expect(await set('listener.name.controller.ssl.truststore.location', '/eve.pem')).toBe(DENIED)
    expect(await set('log.retention.ms', '1000000')).toBeUndefined()
    const asEve = accessContextOf(cluster.brokers.get(1)!.context, { user: 'eve', host: '127.0.0.1' })
    expect(isAllowedOnTopic(asEve, AclOperation.READ, KV_TOPIC)).toBe(false)

    const createInConsole = async (user: string) => {
      const headers = { authorization: basicLogin(user), 'content-type': 'application/json' }
      const body = JSON.stringify({ name: 'ann', password: 'a long password' })
      return (await cluster.portOf(1, CONSOLE_PORT).fetch('POST /api/v1/users', body, headers)).status
    }
    expect([await createInConsole('eve'), await createInConsole('root')]).toEqual([403, 200])
    expect(await tryToSet(logIn('root'), 'eve')).toBeUndefined()
  }),
)

test('while everyone is allowed, only an administrator can pass the right on with an ACL', () =>
  play(ALLOWING_EVERYONE, async logIn => {
    const acls = [aclOf('eve', 'ALTER CLUSTER')]
    expect(await createAcls(logIn('eve'), acls)).toMatchObject([{ error: DENIED }])
    expect(await createAcls(logIn('admin'), acls)).toEqual([undefined])
    expect(await tryToSet(logIn('eve'), 'new')).toBeUndefined()
  }))

test('neither a delegation token for root nor a JAAS user of that name has the role', () =>
  play(
    {
      ...WITHOUT_ACLS,
      'delegation.token.secret.key': 'master',
      'sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_root="other";',
    },
    async logIn => {
      const owner = { ownerPrincipalType: 'User', ownerPrincipalName: 'root' }
      const token = await logIn('eve').ask(CreateDelegationToken, {
        ...owner,
        renewers: [],
        maxLifetimeMs: -1,
      })
      const byToken = logIn(token.tokenId, { password: token.hmac.toString('base64'), isToken: true })
      expect(await tryToSet(byToken, 'root')).toBe(DENIED)
      expect(await tryToSet(logIn('root', { mechanism: 'PLAIN', password: 'other' }), 'root')).toBe(DENIED)
    },
  ))
