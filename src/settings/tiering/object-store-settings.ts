/** The settings that say where tiered topics keep their history, and how the broker gets access. */
import { boolean, int, password, string } from '../setting.ts'

export const objectStoreSettings = {
  'remote.log.storage.system.enable': boolean(false, {
    mustAgree: true,
    doc: 'Whether topics can use tiered storage. It needs loggerhead.remote.url.',
  }),
  'loggerhead.remote.url': string(null, {
    mustAgree: true,
    doc: 'Where tiered topics keep their history: s3://BUCKET/PREFIX, or file:///FOLDER. It must be the same place for all brokers of a cluster.',
  }),
  'loggerhead.remote.endpoint': string(null, {
    mustAgree: true,
    doc: 'URL of the S3 API, such as http://seaweed:8333. Unset: Amazon S3.',
  }),
  'loggerhead.remote.region': string(null, {
    doc: 'Region of the bucket. Unset: that of AWS_REGION, or else us-east-1. If the store names another one, the broker follows it.',
  }),
  'loggerhead.remote.path.style': string('auto', {
    oneOf: ['auto', 'true', 'false'],
    ignoreCase: true,
    doc: 'Whether requests name the bucket in the path, and not in the host. With auto, they do if loggerhead.remote.endpoint is set.',
  }),
  'loggerhead.remote.access.key.id': password({
    doc: 'Access key for the bucket. Unset: the usual sources of AWS, which are the environment, a profile, a web identity, and the role of the container or machine.',
  }),
  'loggerhead.remote.secret.access.key': password({ doc: 'Secret of loggerhead.remote.access.key.id.' }),
  'loggerhead.remote.access.key.id.file': string(null, {
    doc: 'File with the value of loggerhead.remote.access.key.id. It is read again every minute.',
  }),
  'loggerhead.remote.secret.access.key.file': string(null, {
    doc: 'File with the value of loggerhead.remote.secret.access.key. It is read again every minute.',
  }),
  'loggerhead.remote.ca.file': string(null, {
    doc: 'PEM file with the authorities that may issue the certificate of the endpoint. Unset: those that Node trusts.',
  }),
  'loggerhead.remote.request.timeout.ms': int(30_000, {
    min: 1,
    doc: 'A request to the bucket fails if it makes no progress for this long.',
  }),
}
