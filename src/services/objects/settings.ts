/** The settings of the object store. Like `definition`, this file is loaded by every start. */
import { password, string } from '../../settings/setting.ts'
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.s3.listeners': endpoints('', {
    devPort: 9000,
    doc:
      "Where Amazon's S3 API is served, such as http://localhost:9000, which is the default with --dev. " +
      'https:// needs a certificate in listener.name.s3.ssl.* or ssl.*. Port 0 means any free port.',
  }),
  'loggerhead.s3.access.key.id': string('', {
    doc:
      'The id of one fixed access key for S3, which has the rights of the user with this name. ' +
      'MINIO_ROOT_USER sets it too. Empty: only the keys of `loggerhead s3 key`.',
  }),
  'loggerhead.s3.secret.access.key': password({
    doc: 'The secret of loggerhead.s3.access.key.id. MINIO_ROOT_PASSWORD sets it too.',
  }),
}
