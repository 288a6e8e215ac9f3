/**
 * Finds out whether a user's settings ask for TLS or a login. Options such as `--port` and `--nodes` replace
 * the listeners, and must not take that protection away.
 */
import { type ConfigSources, rawSettings } from '../load.ts'

const PROTOCOL_MAP = 'listener.security.protocol.map'

/**
 * Returns the first protocol with TLS or a login that a listener has, and a sentence about the setting that
 * asks for it. The settings need not be valid.
 */
export function findSecuredListener(sources: ConfigSources): { protocol: string; text: string } | undefined {
  const given = new Map(rawSettings(sources).map(setting => [setting.name, setting]))
  const entriesOf = (text = '') =>
    text.split(',').map(one => one.split(':').map(part => part.trim().toUpperCase()))
  const protocols = new Map(entriesOf(given.get(PROTOCOL_MAP)?.raw).map(([name, to]) => [name, to]))
  const protocol = entriesOf(given.get('listeners')?.raw ?? 'PLAINTEXT')
    .map(([name = '']) => protocols.get(name) ?? name)
    .find(one => /^(?:SASL_|SSL$)/.test(one))
  if (protocol === undefined) return undefined
  const { name, origin } = given.get('listeners') ?? given.get(PROTOCOL_MAP)!
  return { protocol, text: `${name} (${origin}) asks for ${protocol}` }
}
