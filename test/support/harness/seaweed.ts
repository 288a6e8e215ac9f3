/** Starts SeaweedFS, a real store with the API of S3. `.ci/prepare` installs it from conda-forge. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
import { freePort } from './process.ts'

/** Whether the program `weed` is on the PATH. */
export const hasSeaweed = (process.env.PATH ?? '')
  .split(delimiter)
  .some(path => existsSync(join(path, 'weed')))

const BUCKET = 'tiered'
const credentials = { accessKeyId: 'broker', secretAccessKey: 'secret-of-the-broker' }
/** A user who may only get and list objects. */
const reader = { accessKeyId: 'reader', secretAccessKey: 'secret-of-the-reader' }

export type Seaweed = Awaited<ReturnType<typeof startSeaweed>>

/** Returns the arguments of `weed` for a store that demands signatures. It must run in `folder`. */
export async function prepareSeaweed(folder: string) {
  const identityOf = ({ accessKeyId, secretAccessKey }: typeof reader, actions: string[]) => ({
    name: accessKeyId,
    credentials: [{ accessKey: accessKeyId, secretKey: secretAccessKey }],
    actions,
  })
  const identities = [identityOf(credentials, ['Admin']), identityOf(reader, ['Read', 'List'])]
  writeFileSync(join(folder, 'users.json'), JSON.stringify({ identities }))
  const parts = ['s3', 'master', 'volume', 'filer']
  const ports = await Promise.all(Array.from({ length: 2 * parts.length }, freePort))
  const flags = [
    ...['-dir=.', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.peers=none', '-master.telemetry=false'],
    ...['-volume.max=64', '-volume.minFreeSpace=0', '-master.volumeSizeLimitMB=1024'],
    ...['-filer', '-s3', '-s3.config=users.json', '-s3.port.iceberg=0'],
    ...['-filer.localSocket=filer.sock', '-s3.localSocket=s3.sock'],
    ...parts.flatMap((part, at) => [`-${part}.port=${ports[at]}`, `-${part}.port.grpc=${ports[at + 4]}`]),
  ]
  const sockets = parts.map((part, at) => `/tmp/seaweedfs-${part}-grpc-${ports[at + 4]}.sock`)
  return { args: ['server', ...flags], port: ports[0]!, credentials, sockets }
}

/** Starts a store that has one empty bucket. Its folder is made inside `parent`. */
export async function startSeaweed(parent = tmpdir()) {
  const folder = mkdtempSync(join(parent, 'loggerhead-seaweed-'))
  const { args, port, sockets } = await prepareSeaweed(folder)
  const log = join(folder, 'log')
  const child = spawn('weed', args, {
    cwd: folder,
    stdio: ['ignore', 'ignore', openSync(log, 'w')],
  })
  const ended = once(child, 'exit')
  const stop = async () => {
    child.kill('SIGKILL')
    await ended
    for (const path of [folder, ...sockets]) rmSync(path, { recursive: true, force: true })
  }
  const endpoint = `http://127.0.0.1:${port}`
  try {
    await createBucket(endpoint, () => child.exitCode === null)
  } catch (cause) {
    const text = readFileSync(log, 'utf8').slice(-2_000)
    await stop()
    throw new Error(`SeaweedFS did not start:\n${text}`, { cause })
  }
  return {
    endpoint,
    bucket: BUCKET,
    credentials,
    reader,
    /** The settings of a broker that keeps its history here. */
    settings: {
      'remote.log.storage.system.enable': true,
      'loggerhead.remote.url': `s3://${BUCKET}/cluster`,
      'loggerhead.remote.endpoint': endpoint,
      'loggerhead.remote.access.key.id': credentials.accessKeyId,
      'loggerhead.remote.secret.access.key': credentials.secretAccessKey,
    },
    /** Stops the process as SIGSTOP does: it accepts connections, and responds to nothing. */
    freeze: () => void child.kill('SIGSTOP'),
    resume: () => void child.kill('SIGCONT'),
    stop,
  }
}

/** Creates the bucket, and waits until it takes objects. These are outside of the brokers' prefix. */
async function createBucket(endpoint: string, isRunning: () => boolean): Promise<void> {
  const options = { endpoint, region: 'us-east-1', forcePathStyle: true, maxAttempts: 1 }
  const client = new S3Client({ ...options, credentials: { ...credentials } })
  for (const deadline = performance.now() + 60_000; ; await sleep(100)) {
    try {
      await client.send(new CreateBucketCommand({ Bucket: BUCKET })).catch(() => {})
      // SeaweedFS takes one object, and then holds all others until it has run for 15 s.
      for (const Key of ['first', 'second'])
        await client.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body: 'ready' }))
      return client.destroy()
    } catch (error) {
      if (!isRunning() || performance.now() > deadline) throw error
    }
  }
}
