/** Determines from the options of etcdctl how a client encrypts its connections, and how it logs in. */
import { readWhole } from '../../base/disk.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import type { TlsClient } from '../../base/tls.ts'
import { parseIdentity, readAuthorities } from '../../security/key-store/key-store.ts'
import { KeyStoreError } from '../../security/key-store/key-store-error.ts'
import { type Prompt, unlocked } from '../connect/passwords.ts'
import type { EtcdLogin } from './etcd-client.ts'
import { badArguments, KvFailure } from './kv-failure.ts'

export interface SecurityOptions {
  readonly cacert?: string | undefined
  readonly cert?: string | undefined
  readonly key?: string | undefined
  readonly insecureSkipTlsVerify?: boolean
  /** False if connections must be encrypted, also without any other option. */
  readonly insecureTransport?: boolean
  /** The name, or `name:password`. */
  readonly user?: string | undefined
  readonly password?: string | undefined
  readonly authJwtToken?: string | undefined
}

/** Takes options that are missing from the variables of etcdctl. */
export function withVariables(
  options: SecurityOptions,
  env: Readonly<Record<string, string | undefined>>,
): SecurityOptions {
  return {
    cacert: options.cacert ?? env.ETCDCTL_CACERT,
    cert: options.cert ?? env.ETCDCTL_CERT,
    key: options.key ?? env.ETCDCTL_KEY,
    insecureSkipTlsVerify: options.insecureSkipTlsVerify ?? env.ETCDCTL_INSECURE_SKIP_TLS_VERIFY === 'true',
    insecureTransport: options.insecureTransport ?? env.ETCDCTL_INSECURE_TRANSPORT !== 'false',
    user: options.user ?? env.ETCDCTL_USER,
    password: options.password ?? env.ETCDCTL_PASSWORD,
    authJwtToken: options.authJwtToken ?? env.ETCDCTL_AUTH_JWT_TOKEN,
  }
}

/** Returns undefined if the client does not log in. */
export async function loginOf(
  { user, password, authJwtToken: token }: SecurityOptions,
  prompt: Prompt,
): Promise<EtcdLogin | undefined> {
  if (token) return { token }
  if (!user) return undefined
  if (password !== undefined) return { name: user, password }
  const split = user.indexOf(':')
  if (split >= 0) return { name: user.slice(0, split), password: user.slice(split + 1) }
  const typed = await prompt.askSecret(`password for ${user}: `)
  if (!typed) throw badArguments(`the password of ${user} is missing: set ETCDCTL_PASSWORD`)
  return { name: user, password: typed }
}

/** Returns undefined if the options say nothing about TLS. An endpoint with `https` has it nevertheless. */
export async function tlsOf(options: SecurityOptions, prompt: Prompt): Promise<TlsClient | undefined> {
  const { cacert, cert, key, insecureSkipTlsVerify = false, insecureTransport = true } = options
  if (!cacert && !cert && !key && !insecureSkipTlsVerify && insecureTransport) return undefined
  if (!cert !== !key) throw badArguments('--cert and --key belong together')
  const keyText = key && String(await readFile(key))
  const context = {
    ...(cert &&
      (await readWith(cert, prompt, (pem, password) => parseIdentity(keyText!, String(pem), password)))),
    authorities: cacert ? await readWith(cacert, prompt, readAuthorities) : undefined,
    versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' },
  } as const
  return { context: () => context, checksName: true, acceptsAnyCertificate: insecureSkipTlsVerify }
}

/** Reads a file, and names it if `read` does not understand it. */
async function readWith<T>(
  path: string,
  prompt: Prompt,
  read: (pem: Buffer, password: string | null) => T,
): Promise<T> {
  const pem = await readFile(path)
  try {
    return await unlocked(prompt, path, typed => read(pem, typed ?? null))
  } catch (error) {
    if (error instanceof KeyStoreError) throw new KvFailure(`${path}: ${error.message}`)
    throw error
  }
}

async function readFile(path: string): Promise<Buffer> {
  try {
    return await readWhole(new NodeDisk(), path)
  } catch (error) {
    throw new KvFailure(`${path} cannot be read (${(error as NodeJS.ErrnoException).code})`)
  }
}
