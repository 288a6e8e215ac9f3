import { expect, test } from 'vitest'
import { usersOf } from '../../test/support/fakes/users.ts'
import type { HttpError } from '../base/http/http.ts'
import { silentLogger } from '../base/logger.ts'
import { MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { EffectiveSettings } from '../settings/effective-settings.ts'
import { loadConfig } from '../settings/load.ts'
import { authenticateAsListener } from './authentication.ts'

const [LOCAL, REMOTE] = ['::ffff:127.0.0.1', '10.0.0.9']
const CERTIFICATES = { 'ssl.client.auth': 'required' }
const BEARER = {
  'sasl.enabled.mechanisms': 'OAUTHBEARER',
  'sasl.oauthbearer.jwks.endpoint.url': 'file:///keys.json',
  'sasl.oauthbearer.expected.audience': 'kafka',
  'sasl.oauthbearer.expected.issuer': 'me',
}

test.each([
  ['PLAINTEXT://localhost:9092', {}, LOCAL, 'ANONYMOUS'],
  ['PLAINTEXT://localhost:9092', {}, REMOTE, 403],
  ['PLAINTEXT://:9092', {}, REMOTE, 'ANONYMOUS'],
  ['SSL://:9092', {}, REMOTE, 'ANONYMOUS'],
  ['SSL://:9092', CERTIFICATES, LOCAL, 403],
  ['SASL_SSL://:9092', {}, LOCAL, 401],
  ['SASL_SSL://:9092', CERTIFICATES, REMOTE, 401],
  ['SASL_SSL://:9092', { 'listener.name.sasl_ssl.ssl.client.auth': 'required' }, REMOTE, 403],
  ['SASL_SSL://:9092', BEARER, REMOTE, 401],
  ['PLAINTEXT://:9092,SASL_SSL://:9094', {}, REMOTE, 401],
  ['SASL_PLAINTEXT://localhost:9092', {}, REMOTE, 403],
])(
  'with %s and %j, a client of a service at %s without a password gets %s',
  async (listeners, more, clientHost, outcome) => {
    const config = loadConfig({ overrides: { listeners, ...more } })
    const metadata = new MetadataImage()
    const context = {
      config,
      settings: new EffectiveSettings(config, metadata),
      logger: silentLogger,
      users: usersOf(config, metadata),
    }
    const authenticated = authenticateAsListener(
      { clientHost, header: () => undefined },
      { context, logins: { checkToken: async () => undefined } },
    )
    expect(
      await authenticated.then(
        ({ user }) => user,
        (error: HttpError) => error.response.status,
      ),
    ).toBe(outcome)
  },
)
