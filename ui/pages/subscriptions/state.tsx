/** The state of a subscription in words, and what both of its pages show while the event bus is off. */
import type { ComponentChildren } from 'preact'
import type { Output } from '../../data/api.ts'
import type { Query } from '../../data/hooks.ts'
import { Card, Code, Empty, Loaded, type Tone } from '../../parts/layout.tsx'

export type Subscription = Output<'GET /subscription'>

export const STATES: Record<Subscription['status']['state'], { text: string; tone: Tone }> = {
  active: { text: 'Active', tone: 'good' },
  paused: { text: 'Paused', tone: 'plain' },
  'circuit-open': { text: 'Sink is down', tone: 'bad' },
  blocked: { text: 'Blocked', tone: 'warn' },
}

/** Like `Loaded`. The bus is off by default, so that is no error. */
export function FromBus<Data>(props: { query: Query<Data>; children(data: Data): ComponentChildren }) {
  const { error } = props.query
  if (error?.error !== 'PORT_NOT_REACHABLE') return <Loaded {...props} />
  return (
    <Card>
      <Empty icon="subscriptions" title="The event bus is off, or out of your reach">
        <p class="sentence">{error.message}.</p>
        <Code>npx loggerhead start --set loggerhead.events.listeners=http://localhost:8082</Code>
      </Empty>
    </Card>
  )
}
