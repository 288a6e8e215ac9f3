/**
 * Decides which schema registry a command uses, and how it logs in. The sources are those of
 * `connect/client-settings`, and the names are those of Confluent's clients.
 *
 * Invariants:
 * - The login of a profile goes only to the registry of that profile.
 * - The default registry counts only with the default broker. The ids of another cluster mean other schemas.
 */
import { NodeClock } from '../../base/node/node-clock.ts'
import { loginFrom } from '../connect/client-login.ts'
import { ClientSettings, REGISTRY_URL } from '../connect/client-settings.ts'
import { tlsFrom } from '../connect/client-tls.ts'
import { type ClusterOptions, type ConnectTerminal, patienceOf } from '../connect/cluster-options.ts'
import { UsageError } from '../failure.ts'
import { chooseProfile, settingsFor } from '../profiles/chosen-profile.ts'
import { RegistryClient } from './registry-client.ts'
import { DEFAULT_REGISTRY, urlsIn } from './registry-options.ts'

const DEFAULT_BROKER = /^(?:localhost|127\.0\.0\.1|\[::1\]):9092(?:,|$)/

export async function registrySettingsFor(
  options: ClusterOptions,
  terminal: ConnectTerminal,
): Promise<ClientSettings> {
  const { env } = terminal
  const { origin } = (await chooseProfile(options, env)) ?? {}
  const namesOther =
    options.registry !== undefined ||
    options.property?.some(pair => pair.trim().startsWith(REGISTRY_URL)) ||
    (origin === 'loggerhead profile use' && env.LOGGERHEAD_SCHEMA_REGISTRY)
  return namesOther ? ClientSettings.load(options, env) : settingsFor(options, terminal)
}

/** Returns whether the settings name a registry, or else no other cluster than the default one. */
export function hasRegistry(settings: ClientSettings): boolean {
  const brokers = settings.text('bootstrap.servers')
  return settings.get(REGISTRY_URL) !== undefined || brokers === undefined || DEFAULT_BROKER.test(brokers)
}

/** Returns a client. It connects with its first request. */
export async function connectRegistry(
  options: ClusterOptions,
  terminal: ConnectTerminal,
  known?: ClientSettings,
): Promise<RegistryClient> {
  const settings = known ?? (await registrySettingsFor(options, terminal))
  if (!hasRegistry(settings)) {
    const places = `--registry, LOGGERHEAD_SCHEMA_REGISTRY, or ${REGISTRY_URL} in its profile`
    throw new UsageError(
      `the registry of ${settings.text('bootstrap.servers')} is unknown: name it with ${places}`,
    )
  }
  const urls = urlsIn(settings.get(REGISTRY_URL) ?? { text: DEFAULT_REGISTRY, origin: '' })
  return new RegistryClient({
    urls,
    timeoutMs: patienceOf(options).timeoutMs,
    tls: urls.some(({ protocol }) => protocol === 'https:') ? await tlsFrom(settings, terminal) : undefined,
    authorization: await authorizationFrom(settings, terminal),
  })
}

/** Returns the registry's own login, or else that for the brokers. */
async function authorizationFrom(
  settings: ClientSettings,
  terminal: ConnectTerminal,
): Promise<string | undefined> {
  const basic = (pair: string) => `Basic ${Buffer.from(pair).toString('base64')}`
  const [pair, token] = [settings.text('basic.auth.user.info'), settings.text('bearer.auth.token')]
  if (pair) return basic(pair)
  if (token) return `Bearer ${token}`
  const login = await loginFrom(settings, new NodeClock(), terminal)
  if (!login) return undefined
  return login.mechanism === 'OAUTHBEARER'
    ? `Bearer ${await login.token()}`
    : basic(`${login.user}:${login.password}`)
}
