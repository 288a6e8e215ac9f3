/** The settings that say where tiered topics keep their history, and how the broker gets access. */
import { boolean, int, password, string } from '../setting.ts'

export const objectStoreSettings = {
  'remote.log.storage.system.enable': boolean(false, {
    mustAgree: true,
    doc: 'Whether topics can use tiered storage. Requires loggerhead.remote.url.',
  }),
  'loggerhead.remote.url': string(null, {
    mustAgree: true,
    doc:
      'Location of the remote store for tiered topics: s3://BUCKET/PREFIX or file:///DIRECTORY. All ' +
      'brokers of a cluster must use the same location.',
  }),
  'loggerhead.remote.endpoint': string(null, {
    mustAgree: true,
    doc: 'URL of the S3 API, such as http://seaweed:8333. If unset, Amazon S3 is used.',
  }),
  'loggerhead.remote.region': string(null, {
    doc:
      'Region of the bucket. Defaults to AWS_REGION, or else us-east-1. If the object store reports a ' +
      'different region, the broker switches to it.',
  }),
  'loggerhead.remote.path.style': string('auto', {
    oneOf: ['auto', 'true', 'false'],
    ignoreCase: true,
    doc:
      'Whether requests put the bucket name in the path instead of the host name. With auto, they do if ' +
      'loggerhead.remote.endpoint is set.',
  }),
  'loggerhead.remote.access.key.id': password({
    doc:
      'Access key for the bucket. If unset, credentials come from the standard AWS sources: the ' +
      'environment, a profile, a web identity, or the role of the container or instance.',
  }),
  'loggerhead.remote.secret.access.key': password({ doc: 'Secret for loggerhead.remote.access.key.id.' }),
  'loggerhead.remote.access.key.id.file': string(null, {
    doc: 'File that contains loggerhead.remote.access.key.id. It is reloaded every minute.',
  }),
  'loggerhead.remote.secret.access.key.file': string(null, {
    doc: 'File that contains loggerhead.remote.secret.access.key. It is reloaded every minute.',
  }),
  'loggerhead.remote.ca.file': string(null, {
    doc:
      "PEM file with the CA certificates used to verify the endpoint. If unset, Node's trusted CAs are " +
      'used.',
  }),
  'loggerhead.remote.request.timeout.ms': int(30_000, {
    min: 1,
    doc: 'A request to the bucket fails if it makes no progress for this long.',
  }),
}
