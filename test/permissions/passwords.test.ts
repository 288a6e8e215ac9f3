/** A user can have several passwords. Only one that a Kafka listener accepts has that user's rights. */
import { expect, test } from 'vitest'
import { deleteUser } from '../../src/client/admin/users.ts'
import { AlterUserScramCredentials } from '../../src/protocol/messages/alter-user-scram-credentials.ts'
import { ScramMechanism, saltPassword } from '../../src/security/credentials.ts'
import { CONSOLE_PORT, ConsoleFixture } from '../support/fixtures/console-fixture.ts'
import { basicLogin, passwordOf } from '../support/fixtures/console-users.ts'

const EVERYTHING = ['console', 'metrics', 'store']

/** Returns what serves the super user with this password. */
async function openedBy({ cluster }: ConsoleFixture, password: string): Promise<string[]> {
  const headers = { authorization: basicLogin('admin', password) }
  const responses = [
    await cluster.portOf(1, CONSOLE_PORT).fetch('GET /api/v1/session', '', headers),
    await cluster.portOf(1, CONSOLE_PORT).fetch('GET /metrics', '', headers),
    await cluster.portOf(1).fetch('POST /v3/auth/user/list', '{}', headers),
  ]
  return EVERYTHING.filter((_, index) => responses[index]!.status === 200)
}

test.each([
  ['PLAIN', []],
  ['PLAIN,SCRAM-SHA-256', ['store']],
])('with %s, a stored password that a JAAS user shadows opens %j', (mechanisms, opened) =>
  ConsoleFixture.play(
    async fixture => {
      expect(await openedBy(fixture, passwordOf('admin'))).toEqual(opened)
      expect(await openedBy(fixture, 'from the file')).toEqual(['console', 'metrics'])
    },
    {
      users: {},
      settings: {
        'sasl.enabled.mechanisms': mechanisms,
        'sasl.jaas.config': 'PlainLoginModule required user_admin="from the file";',
      },
    },
  ),
)

test('the password of a disabled mechanism opens nothing, even as the newest or the only one', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      const mechanism = ScramMechanism.SHA_512
      const salted = await saltPassword(mechanism, 'disabled', cluster.client.random)
      const upsertions = [{ name: 'admin', mechanism, ...salted }]
      await cluster.ask(1, AlterUserScramCredentials, { deletions: [], upsertions })
      expect(await openedBy(fixture, 'disabled')).toEqual([])
      expect(await openedBy(fixture, passwordOf('admin'))).toEqual(EVERYTHING)
      await deleteUser(cluster.client, { name: 'admin', mechanisms: [ScramMechanism.SHA_256] })
      expect(await openedBy(fixture, 'disabled')).toEqual([])
    },
    { users: {}, settings: { 'sasl.enabled.mechanisms': 'SCRAM-SHA-256' } },
  ))

test('if no listener takes passwords, a stored one still lets a scraper read the metrics', () =>
  ConsoleFixture.play(
    async fixture => expect(await openedBy(fixture, passwordOf('admin'))).toEqual(['metrics']),
    {
      users: {},
      settings: { 'sasl.enabled.mechanisms': 'OAUTHBEARER', 'loggerhead.oauthbearer.unsigned.enable': true },
    },
  ))
