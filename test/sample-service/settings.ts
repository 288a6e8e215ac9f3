/** The settings of the guestbook. */

import { endpoints } from '../../src/services/endpoints.ts'
import { int } from '../../src/settings/setting.ts'

export const settings = {
  'loggerhead.guestbook.listeners': endpoints('http://localhost:8400', {
    doc: 'Where the guestbook listens. Empty: nowhere.',
  }),
  'loggerhead.guestbook.entry.max.bytes': int(1_000, { min: 1, doc: 'Maximum size of an entry.' }),
}
