/** The settings of file systems. Like `definition`, this file is loaded by every start. */
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.files.listeners': endpoints('', {
    scheme: 'nfs',
    doc:
      'Where file systems are served over NFSv3, such as nfs://localhost:2049. MOUNT has the same port. ' +
      'Port 0 means any free port.',
  }),
}
