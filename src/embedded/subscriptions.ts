/**
 * Manages the subscriptions of the brokers in this process. It needs no port and no login: it acts as the
 * first super user, or else as ANONYMOUS.
 */
import { rejectArgument } from '../base/arguments.ts'
import { HttpError } from '../base/http/http.ts'
import { urlPath } from '../base/http/url-path.ts'
import {
  type DescribedSubscription,
  EventBus,
  type SubscriptionOptions,
  type SubscriptionStatus,
} from '../services/bus/contract.ts'
import { isTemporaryError, type LiveNodes } from './live-nodes.ts'

export async function subscribe(
  nodes: LiveNodes,
  name: string,
  options: SubscriptionOptions,
): Promise<{ secret: string }> {
  const { secret } = await ask<DescribedSubscription>(nodes, 'PUT', pathOf(name), options).catch(explain)
  if (secret !== undefined) return { secret }
  // The bus shows a secret only once, so a subscription that exists needs a new one.
  return ask<{ secret: string }>(nodes, 'POST', `${pathOf(name)}/secret`).catch(explain)
}

export async function findSubscription(
  nodes: LiveNodes,
  name: string,
): Promise<SubscriptionStatus | undefined> {
  return ask<DescribedSubscription>(nodes, 'GET', pathOf(name)).then(
    ({ status }) => status,
    error => (statusOf(error) === 404 ? undefined : explain(error)),
  )
}

export async function retryNow(nodes: LiveNodes, name: string): Promise<void> {
  await ask(nodes, 'POST', `${pathOf(name)}/retry`).catch(explain)
}

function pathOf(name: string): string {
  if (typeof name !== 'string' || name === '') rejectArgument('name', name, 'the name of a subscription')
  return urlPath`/subscriptions/${name}`
}

function ask<Result>(nodes: LiveNodes, method: string, path: string, body?: object): Promise<Result> {
  const attempt = () => {
    const { context, use, whileRunning } = nodes.controllerNode ?? nodes.newestNode
    const user = /User:([^;]+)/.exec(context.config.value('super.users'))?.[1]?.trim() ?? 'ANONYMOUS'
    const { signal } = new AbortController()
    const access = use(EventBus, { principal: { user, host: '127.0.0.1' }, signal })
    return whileRunning(access.then(bus => bus.request<Result>(method, path, body)))
  }
  return nodes.retrying(attempt, error => isTemporaryError(error) || statusOf(error) === 503)
}

function statusOf(error: unknown): number | undefined {
  return error instanceof HttpError ? error.response.status : undefined
}

/** Throws the message of a refusal. As in the other helpers, a wrong argument is a `TypeError`. */
function explain(error: unknown): never {
  if (!(error instanceof HttpError)) throw error
  const { status, body } = error.response
  throw new (status === 400 ? TypeError : Error)(JSON.parse(String(body)).message)
}
