/**
 * The certificates of the HTTP port and of the key-value store. They are those of the listeners, unless
 * settings that begin with `listener.name.http.` or `listener.name.kv.` have others.
 */
import { ListenerTls, type ListenerTlsOptions } from '../broker/listener-tls.ts'
import type { Config } from '../broker/settings/load.ts'
import { ConfigError } from '../broker/settings/load.ts'
import { KeyStoreError } from '../security/key-store/key-store-error.ts'

export type PortTlsOptions = Omit<ListenerTlsOptions, 'settings'> & { readonly config: Config }

/** Reads the certificates. `setting` is what asks for TLS. */
export async function openPortTls(
  options: PortTlsOptions,
  name: 'http' | 'kv',
  setting: string,
): Promise<ListenerTls> {
  try {
    // Clients log in here with a password. So they show a certificate only if the settings with the prefix
    // demand it, as for a listener with logins.
    return await ListenerTls.open({ ...options, settings: options.config }, name, 'SASL_SSL')
  } catch (error) {
    if (!(error instanceof KeyStoreError)) throw error
    throw new ConfigError([`${setting} needs TLS: ${error.message}`])
  }
}
