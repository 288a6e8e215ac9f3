/** The object store of the brokers in this process: how clients reach it, and the buckets of the options. */
import { rejectArgument } from '../base/arguments.ts'
import { KafkaError } from '../protocol/errors.ts'
import { findBlobLog } from '../services/catalogue.ts'
import { type BucketControl, UncheckedBuckets } from '../services/objects/contract.ts'
import type { Config } from '../settings/load.ts'
import { isTemporaryError, type LiveNodes } from './live-nodes.ts'

const ACCESS_KEY = 'loggerhead.s3.access.key.id'
const SECRET_KEY = 'loggerhead.s3.secret.access.key'

/** Options to pass to `new S3Client()` in the AWS SDK. */
export interface S3Options {
  /** The URL of the S3 API, such as `http://127.0.0.1:9000`. */
  readonly endpoint: string
  readonly region: string
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string }
  readonly forcePathStyle: true
}

/** Returns the buckets of the options. Throws a `TypeError` if they have another shape. */
export function bucketsOf({ buckets = [] }: { buckets?: readonly string[] }): readonly string[] {
  if (!Array.isArray(buckets) || buckets.some(name => typeof name !== 'string'))
    rejectArgument('buckets', buckets, "an array of names, such as ['uploads']")
  return buckets
}

/** Creates the buckets that do not exist. */
export async function createBuckets({ nodes, buckets }: { nodes: LiveNodes; buckets: readonly string[] }) {
  if (buckets.length > 0) await control(nodes, store => store.create(buckets))
}

export async function emptyBuckets({ nodes }: { nodes: LiveNodes }): Promise<void> {
  const topics = [...nodes.newest.cluster.metadata.topics]
  if (topics.some(({ name }) => findBlobLog(name)?.service === 'objects'))
    await control(nodes, store => store.empty())
}

async function control(nodes: LiveNodes, run: (store: BucketControl) => Promise<void>): Promise<void> {
  // On a busy machine, loading the service would use up the time for the attempts.
  const { use, whileRunning } = nodes.controllerNode ?? nodes.newestNode
  await whileRunning(use(UncheckedBuckets, undefined)).catch(() => {})
  const attempt = () => {
    const { use, whileRunning } = nodes.controllerNode ?? nodes.newestNode
    return whileRunning(use(UncheckedBuckets, undefined).then(run))
  }
  // A look-up of a bucket times out if the controller changes. All of these operations can be repeated.
  const isTimeout = (error: unknown) => error instanceof KafkaError && error.error === 'REQUEST_TIMED_OUT'
  await nodes.retrying(attempt, error => isTemporaryError(error) || isTimeout(error))
}

/** Returns the options for a client. Without a fixed key, the port takes any key from this machine. */
export function s3OptionsOf(endpoint: string, config: Config): S3Options {
  const textOf = (name: string) => (config.anyValue(name) as string | null) || 'loggerhead'
  const credentials = { accessKeyId: textOf(ACCESS_KEY), secretAccessKey: textOf(SECRET_KEY) }
  return { endpoint, region: 'us-east-1', credentials, forcePathStyle: true }
}

/** Returns the settings that make the name and the password of the first user a key for S3. */
export function fixedKeyOf(
  { users }: { users?: Readonly<Record<string, string>> },
  port: number | undefined,
) {
  const [first] = Object.entries(users ?? {})
  return first && port !== undefined && { [ACCESS_KEY]: first[0], [SECRET_KEY]: first[1] }
}
