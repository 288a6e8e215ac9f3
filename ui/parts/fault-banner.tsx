/** Reminds the user on every page that the trouble in the cluster is made on purpose, and offers to end it. */
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { change } from '../data/api.ts'
import { describeFault, faults } from '../data/faults.ts'
import { useLive } from '../data/hooks.ts'
import { href } from '../data/view.ts'
import { ChangeButton, toast } from './forms.tsx'
import { Notice } from './layout.tsx'

const NAMED_MAX = 2

export function FaultBanner() {
  const query = useLive('GET /faults', {}, 1_000)
  useLayoutEffect(() => {
    faults.value = query
  }, [query.data, query.error])
  const { brokers = [], faults: all = [] } = query.data ?? {}
  const troubles = [
    ...brokers.flatMap(({ nodeId, state, endsAt }) =>
      endsAt === undefined ? [] : { text: `Broker ${nodeId} is ${state}`, endsAt },
    ),
    ...all
      .filter(({ isActive }) => isActive)
      .map(fault => ({ text: describeFault(fault), endsAt: fault.endsAt })),
  ]
  if (troubles.length === 0) return null
  const named = troubles.slice(0, NAMED_MAX).map(({ text }) => `${text}. `)
  return (
    <Notice tone="warn">
      <div class="fault-banner">
        <p>
          <a href={href('faults')}>
            {troubles.length === 1 ? 'A fault is active' : `${troubles.length} faults are active`}
          </a>
          : {named}
          {troubles.length > NAMED_MAX && `Plus ${troubles.length - NAMED_MAX} more.`}
        </p>
        <span class="muted">
          {troubles.length === 1 ? 'Expires' : 'All expire'} in{' '}
          <Countdown to={Math.max(...troubles.map(({ endsAt }) => endsAt))} />
        </span>
        <ChangeButton label="End now" onClick={() => removeFaults()} />
      </div>
    </Notice>
  )
}

/** Removes one fault, or ends all faults and outages. */
export async function removeFaults(id?: string): Promise<void> {
  const { missed } = await change('DELETE /faults', { id })
  // A broker that has just been brought back cannot answer yet, which is no news.
  if (id !== undefined && missed.length > 0)
    toast(`${missed.join(' ')} The fault may still be active there.`, 'bad')
}

/** Shows the time that is left, as `4:07`. Screen readers do not announce each second of a timer. */
export function Countdown({ to }: { to: number }) {
  const [, tick] = useState(0)
  useEffect(() => {
    const timer = setInterval(() => tick(Date.now()), 1_000)
    return () => clearInterval(timer)
  }, [])
  const seconds = Math.max(0, Math.round((to - Date.now()) / 1_000))
  return (
    <span role="timer" aria-live="off" class="countdown">
      {Math.floor(seconds / 60)}:{String(seconds % 60).padStart(2, '0')}
    </span>
  )
}
