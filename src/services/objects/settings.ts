/** The settings of the object store. Like `definition`, this file is loaded by every start. */
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.s3.listeners': endpoints('', {
    devPort: 9000,
    doc:
      "Where Amazon's S3 API is served, such as http://localhost:9000, which is the default with --dev. " +
      'https:// needs a certificate in listener.name.s3.ssl.* or ssl.*. Port 0 means any free port. Empty: nowhere.',
  }),
}
