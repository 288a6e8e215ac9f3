/** The settings of the event bus. Like `definition`, this file is loaded by every start. */
import { list } from '../../broker/settings/setting.ts'
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.events.listeners': endpoints('', {
    devPort: 8082,
    doc:
      'Where the event bus listens, such as http://localhost:8082, which is the default with --dev. ' +
      'https:// needs a certificate in listener.name.events.ssl.* or ssl.*. Port 0 means any free port. Empty: nowhere.',
  }),
  'loggerhead.events.origins': list('', {
    pattern: {
      test: /^(?:\*|[a-z][a-z0-9+.-]*:\/\/(?:[a-z0-9_.-]+|\[[0-9a-f:.]+\])(?::\d{1,5})?)$/,
      allowed:
        'a list of origins such as https://shop.example or http://localhost:5173, in lower case and without a path, or *',
    },
    doc: 'The web sites whose pages may use the event bus (CORS). Without logins, such a page can read and write all topics. * allows every site.',
  }),
}
