/** Names the brokers whose part of a page is missing. */
import { Notice } from './layout.tsx'

const NAMED_MAX = 3

export function SilentBrokers({ silent }: { silent: readonly { nodeId: number; message: string }[] }) {
  if (silent.length === 0) return null
  const messages = [...new Set(silent.map(({ message }) => message))]
  const ids = silent.map(({ nodeId }) => nodeId).join(', ')
  return (
    <Notice tone="warn">
      <strong>This view is incomplete.</strong>{' '}
      {messages.length <= NAMED_MAX ? messages.join(' ') : `Brokers ${ids} are not responding.`}
    </Notice>
  )
}
