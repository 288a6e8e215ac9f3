/** The state of a subscription in words. */
import type { Output } from '../../data/api.ts'
import type { Tone } from '../../parts/layout.tsx'

export type Subscription = Output<'GET /subscription'>

export const STATES: Record<Subscription['status']['state'], { text: string; tone: Tone }> = {
  active: { text: 'Active', tone: 'good' },
  paused: { text: 'Paused', tone: 'plain' },
  'circuit-open': { text: 'Sink is down', tone: 'bad' },
  blocked: { text: 'Blocked', tone: 'warn' },
}
