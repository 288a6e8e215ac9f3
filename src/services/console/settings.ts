/** The settings of the console. */
import { string } from '../../broker/settings/setting.ts'

export const settings = {
  'loggerhead.console.mode': string('on', {
    oneOf: ['on', 'read-only', 'off'],
    doc: 'Whether loggerhead.http.port serves the console, and whether its users may change anything there.',
  }),
}
