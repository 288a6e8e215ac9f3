/** The settings of file systems. Like `definition`, this file is loaded by every start. */
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.files.listeners': endpoints('', {
    scheme: 'nfs',
    doc:
      'Addresses on which file systems are served over NFSv3, such as nfs://localhost:2049. MOUNT uses ' +
      'the same port. Port 0 picks a free port.',
  }),
}
