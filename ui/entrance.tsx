/** The screens before the first page: the login, and the wait for a broker that does not answer yet. */
import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import { type ApiError, changes, request, storeToken, token } from './data/api.ts'
import { useAction, useQuery } from './data/hooks.ts'
import { Field, toast } from './parts/forms.tsx'
import { Card, Loaded, Notice, Problem } from './parts/layout.tsx'

const RETRY_MS = 1_000

export const logo = document.querySelector<HTMLLinkElement>('link[rel=icon]')!.href

/** Begins again with another token. Loading the page anew keeps the view, and forgets all data. */
function restartWith(newToken: string | null): void {
  token.value = newToken
  location.reload()
}

/** Revokes the tab's token for the store, and with `all` its session too. A failure keeps them for a retry. */
export async function logOut(scope: 'store' | 'all'): Promise<void> {
  try {
    if (storeToken.value !== null) await request('POST /keys/logout', {})
    storeToken.value = null
    if (scope === 'store') changes.value++
    else await request('POST /logout', {}).then(() => restartWith(null))
  } catch (error) {
    toast(`Could not log out: ${(error as Error).message}. Try again, or close this tab.`, 'bad')
  }
}

export function Login({ hasExpired }: { hasExpired: boolean }) {
  const methods = useQuery('GET /login', {})
  useRetry(methods.error)
  useEffect(() => {
    document.title = 'Log in · Loggerhead'
  }, [])
  return (
    <Alone>
      {hasExpired && <Notice>Your session has expired. Log in again to continue.</Notice>}
      <Loaded query={methods}>
        {({ takesPasswords, takesTokens, requiresTls }) =>
          requiresTls && !isSecureContext ? (
            <Notice tone="bad">
              This cluster accepts credentials only over TLS, and this connection does not use it. Set
              loggerhead.http.tls.enable=true, or open the console through an SSH tunnel or a proxy with TLS.
            </Notice>
          ) : (
            <>
              {takesPasswords && <PasswordForm />}
              {takesTokens && <TokenForm />}
              {!isSecureContext && (
                <Notice tone="warn">
                  This connection does not use TLS, so your credentials are not encrypted.
                </Notice>
              )}
            </>
          )
        }
      </Loaded>
    </Alone>
  )
}

function PasswordForm() {
  const logIn = async (value: (name: string) => string) =>
    (await request('POST /login', { user: value('user'), password: value('password') })).token
  return (
    <LoginForm title="Log in" about="Enter the username and password of a Kafka user." logIn={logIn}>
      <Field label="User">
        <input name="user" autocomplete="username" autocapitalize="off" required ref={focus} />
      </Field>
      <Field label="Password">
        <input name="password" type="password" autocomplete="current-password" required />
      </Field>
    </LoginForm>
  )
}

const focus = (input: HTMLElement | null) => input?.focus()

function TokenForm() {
  async function logIn(value: (name: string) => string): Promise<string> {
    const pasted = value('token')
      .trim()
      .replace(/^bearer +/i, '')
    if (!/^[\w.-]+$/.test(pasted))
      throw new Error('a token can contain only letters, digits, dots, underscores and hyphens')
    token.value = pasted
    await request('GET /session', {})
    return pasted
  }
  return (
    <LoginForm
      title="Use a token"
      about="Paste an OAuth access token that the listeners accept."
      logIn={logIn}
    >
      <Field label="Token">
        <input name="token" type="password" autocomplete="off" required />
      </Field>
    </LoginForm>
  )
}

interface FormProps {
  title: string
  about: string
  /** Returns the token for the fields of the form. */
  logIn(value: (name: string) => string): Promise<string>
  children: ComponentChildren
}

function LoginForm({ title, about, logIn, children }: FormProps) {
  const { isBusy, error, run } = useAction()
  const submit = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault()
    const form = new FormData(event.currentTarget)
    if (!isBusy) void run(async () => restartWith(await logIn(name => String(form.get(name)))))
  }
  return (
    <Card title={title} about={about}>
      <form class="stack" onSubmit={submit}>
        {children}
        {error && (
          <Notice tone="bad">
            <p class="sentence">{error.message}</p>
          </Notice>
        )}
        <button type="submit" class="primary" aria-busy={isBusy}>
          {title}
        </button>
      </form>
    </Card>
  )
}

/** Shows why there is no session yet. Without an error, it is loading. */
export function Waiting({ error }: { error: ApiError | undefined }) {
  useRetry(error)
  if (error?.error !== 'BROKER_STARTING')
    return <Alone>{error ? <Problem error={error} /> : <Loaded query={{}}>{() => null}</Loaded>}</Alone>
  return (
    <Alone>
      <Card title="This broker is starting" about="The console opens automatically when it is ready.">
        <div class="stack">
          <Notice tone="warn">
            <p class="sentence">{error.message}</p>
          </Notice>
          <p class="muted">
            A broker in a cluster can only start when a majority of the voters is reachable. If other brokers
            are down, start them. The console of a broker that is already running works even without a
            majority.
          </p>
        </div>
      </Card>
    </Alone>
  )
}

/** Repeats all queries while the broker cannot answer. */
function useRetry(error: ApiError | undefined): void {
  useEffect(() => {
    if (!error || (error.status > 0 && error.status < 500)) return
    const timer = setTimeout(() => changes.value++, RETRY_MS)
    return () => clearTimeout(timer)
  }, [error, changes.value])
}

function Alone({ children }: { children: ComponentChildren }) {
  return (
    <main class="alone">
      <h1 class="brand">
        <img src={logo} alt="" /> Loggerhead
      </h1>
      {children}
    </main>
  )
}
