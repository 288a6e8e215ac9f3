/** The settings of the console. */
import { string } from '../../settings/setting.ts'

export const settings = {
  'loggerhead.console.mode': string('on', {
    oneOf: ['on', 'read-only', 'off'],
    doc:
      'What loggerhead.http.port serves. on: the console, and the APIs for volumes, file systems and certificates. ' +
      'read-only: the same, but nothing can be changed. off: only health and metrics.',
  }),
}
