/** Determines from the settings of a client how it logs in. */
import type { Clock } from '../../base/clock.ts'
import type { BearerLogin, ClientLogin, PasswordLogin } from '../../client/login.ts'
import { UsageError } from '../failure.ts'
import { type ClientSettings, readFileOf, TOKEN_URL } from './client-settings.ts'
import { askOnce, type Prompt } from './passwords.ts'

const TOKEN_MS = 3_600_000

/** Returns undefined if the client does not log in. */
export async function loginFrom(
  settings: ClientSettings,
  clock: Clock,
  prompt: Prompt,
): Promise<ClientLogin | undefined> {
  if (!settings.usesLogin) return undefined
  const mechanism = settings.text('sasl.mechanism')?.toUpperCase() ?? impliedMechanism(settings)
  switch (mechanism) {
    case undefined:
      return { mechanism: 'SCRAM-SHA-256', isDefault: true, ...(await passwordFrom(settings, prompt)) }
    case 'OAUTHBEARER':
      return { mechanism, token: tokenFrom(settings, clock) }
    case 'PLAIN':
    case 'SCRAM-SHA-256':
    case 'SCRAM-SHA-512':
      return { mechanism, ...(await passwordFrom(settings, prompt)) }
    default: {
      const { text, origin } = settings.get('sasl.mechanism')!
      const allowed = 'PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER'
      throw new UsageError(`sasl.mechanism=${text} (${origin}): must be ${allowed}`)
    }
  }
}

function impliedMechanism(settings: ClientSettings): string | undefined {
  const module = settings.text('sasl.login.module')
  if (module === 'PlainLoginModule') return 'PLAIN'
  return module === 'OAuthBearerLoginModule' || settings.get('sasl.token') ? 'OAUTHBEARER' : undefined
}

async function passwordFrom(
  settings: ClientSettings,
  prompt: Prompt,
): Promise<Omit<PasswordLogin, 'mechanism'>> {
  const user = settings.text('sasl.username')
  if (user === undefined)
    throw new UsageError('authentication requires a user name: set --user, LOGGERHEAD_USER or sasl.username')
  const password = settings.text('sasl.password') ?? (await askOnce(prompt, `password for ${user}: `))
  if (!password) {
    const places = 'enter it on a terminal, set LOGGERHEAD_PASSWORD, or save it in a profile'
    throw new UsageError(`the password for ${user} is missing: ${places}`)
  }
  return { user, password, isToken: settings.text('sasl.tokenauth')?.toLowerCase() === 'true' }
}

/** Returns what gets a token for each login. */
function tokenFrom(settings: ClientSettings, clock: Clock): BearerLogin['token'] {
  const token = settings.text('sasl.token')
  if (token !== undefined) return async () => token
  const user = settings.text('sasl.unsecured.user')
  if (user !== undefined) return async () => unsecuredToken(user, clock.wall())
  const { text = '', origin = '' } = settings.get(TOKEN_URL) ?? {}
  if (text.startsWith('file:')) {
    // A path of Windows begins with its drive, not with the slash of `file:///C:/token`.
    const path = decodeURIComponent(new URL(text).pathname).replace(/^\/(?=[a-z]:\/)/i, '')
    return async () => String(await readFileOf({ text: path, origin })).trim()
  }
  const places = `set LOGGERHEAD_TOKEN, or ${TOKEN_URL}=file:///path/to/token`
  throw new UsageError(
    text === '' ? `the token is missing: ${places}` : `${text} (${origin}) is not a file: ${places}`,
  )
}

/** Returns a token without a signature. Only brokers for development accept it. */
function unsecuredToken(user: string, now: number): string {
  const encode = (part: object) => Buffer.from(JSON.stringify(part)).toString('base64url')
  const times = { iat: now / 1000, exp: (now + TOKEN_MS) / 1000 }
  return `${encode({ alg: 'none' })}.${encode({ sub: user, ...times })}.`
}
