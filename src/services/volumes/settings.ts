/** The settings of volumes. Like `definition`, this file is loaded by every start. */
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.volumes.listeners': endpoints('', {
    scheme: 'nbd',
    doc:
      'Addresses on which volumes are served over NBD, such as nbd://localhost:10809. nbds:// enforces ' +
      'STARTTLS and requires a certificate in listener.name.volumes.ssl.* or ssl.*. Port 0 picks a ' +
      'free port.',
  }),
}
