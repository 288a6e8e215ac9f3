/** A guestbook. It stores each entry in a topic, as its author, and counts the entries of each user. */
import type { ServiceDefinition } from '../../src/services/service.ts'
import { settings } from './settings.ts'
import { countsTopic } from './topics.ts'

export const guestbook = {
  name: 'guestbook',
  settings,
  port: {
    name: 'guestbook',
    title: 'the guestbook',
    contents: 'guestbook entries',
    setting: 'loggerhead.guestbook.listeners',
  },
  state: countsTopic,
  load: () => import('./guestbook.ts'),
} satisfies ServiceDefinition
