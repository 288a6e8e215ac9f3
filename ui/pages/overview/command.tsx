/** Commands for users to copy. They name this cluster, because another one may have the default port. */
import type { Output } from '../../data/api.ts'
import { useQuery } from '../../data/hooks.ts'
import { session } from '../../data/session.ts'
import { Code } from '../../parts/layout.tsx'
import { addressOf } from './brokers.tsx'

/** Prefers the broker that serves the page. A node that is only a controller has no listeners. */
export function nearestListener(brokers: Output<'GET /overview'>['brokers']) {
  const { nodeId } = session.value!
  const listeners = [...brokers]
    .sort((a, b) => Number(b.nodeId === nodeId) - Number(a.nodeId === nodeId))
    .flatMap(broker => (broker.silence ? [] : broker.listeners))
  return listeners.find(({ host }) => host === '' || host === location.hostname) ?? listeners[0]
}

export function Command({ children: command }: { children: string }) {
  const listener = nearestListener(useQuery('GET /overview', {}).data?.brokers ?? [])
  return listener ? <Code>{`${command} -b ${addressOf(listener)}`}</Code> : null
}
