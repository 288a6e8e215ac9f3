/** The settings of the guestbook. */
import { int } from '../../src/broker/settings/setting.ts'
import { endpoints } from '../../src/services/endpoints.ts'

export const settings = {
  'loggerhead.guestbook.listeners': endpoints('http://localhost:8400', {
    doc: 'Where the guestbook listens. Empty: nowhere.',
  }),
  'loggerhead.guestbook.entry.max.bytes': int(1_000, { min: 1, doc: 'Maximum size of an entry.' }),
}
