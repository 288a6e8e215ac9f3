/**
 * Finds out whether a user's settings ask for TLS or a login. Options such as `--port` and `--nodes` replace
 * the listeners, and must not take that protection away.
 */
import { type ConfigSources, rawSettings } from '../load.ts'

const PROTOCOL_MAP = 'listener.security.protocol.map'

/**
 * Returns the name of the first listener with TLS or a login, and a sentence about the setting that asks for
 * it. The settings need not be valid.
 */
export function findSecuredListener(sources: ConfigSources): { name: string; text: string } | undefined {
  const given = new Map(rawSettings(sources).map(setting => [setting.name, setting]))
  const entriesOf = (text = '') =>
    text.split(',').map(one => one.split(':').map(part => part.trim().toUpperCase()))
  const protocols = new Map(entriesOf(given.get(PROTOCOL_MAP)?.raw).map(([name, to]) => [name, to]))
  for (const [name = ''] of entriesOf(given.get('listeners')?.raw ?? 'PLAINTEXT')) {
    const protocol = protocols.get(name) ?? name
    if (!/^(?:SASL_|SSL$)/.test(protocol)) continue
    const setting = given.get('listeners') ?? given.get(PROTOCOL_MAP)!
    return { name, text: `${setting.name} (${setting.origin}) specifies ${protocol}` }
  }
  return undefined
}
