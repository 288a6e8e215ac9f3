/** The settings of the object store. Like `definition`, this file is loaded by every start. */
import { password, string } from '../../settings/setting.ts'
import { endpoints } from '../endpoints.ts'

export const settings = {
  'loggerhead.s3.listeners': endpoints('', {
    devPort: 9000,
    doc:
      'Addresses of the S3 API, such as http://localhost:9000 (the default with --dev). https:// ' +
      'requires a certificate in listener.name.s3.ssl.* or ssl.*. Port 0 picks a free port.',
  }),
  'loggerhead.s3.access.key.id': string('', {
    doc:
      'Id of a static S3 access key, which has the permissions of the user with the same name. Also ' +
      'set by MINIO_ROOT_USER. If empty, only keys created with `loggerhead s3 key` are accepted.',
  }),
  'loggerhead.s3.secret.access.key': password({
    doc: 'Secret for loggerhead.s3.access.key.id. Also set by MINIO_ROOT_PASSWORD.',
  }),
}
