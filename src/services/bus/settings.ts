/** The settings of the event bus. Like `definition`, this file is loaded by every start. */
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.events.listeners': endpoints('', {
    doc:
      'Where the event bus listens, such as http://localhost:8082, which is the default with --dev. ' +
      'https:// needs a certificate in listener.name.events.ssl.* or ssl.*. Port 0 means any free port. Empty: nowhere.',
  }),
}
