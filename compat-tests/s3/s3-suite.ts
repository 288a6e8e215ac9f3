/**
 * Plays the scenarios of S3 clients against Loggerhead, and with --live against SeaweedFS too. Each scenario
 * states its outcome, so there is no recording. Both servers must have this outcome, except where
 * `seaweed-differences.ts` lists another one. Both servers have a fixed key, and check every signature.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { hasSeaweed, startSeaweed } from '../../test/support/harness/seaweed.ts'
import { starterOf } from '../../test/support/harness/served-port.ts'
import { seaweedDifferences } from './seaweed-differences.ts'

interface Server {
  readonly endpoint: string
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string }
  stop(): Promise<void>
}

export interface Scene extends Pick<Server, 'endpoint' | 'credentials'> {
  /** The name for a bucket that does not exist yet. */
  readonly bucket: string
  /** An empty folder, in which the programs run. */
  readonly folder: string
  /** Runs a program with the address and the key in Amazon's variables, and returns its trimmed output. */
  run(command: readonly string[], env?: Readonly<Record<string, string>>): Promise<string>
}

export type Outcome = Readonly<Record<string, unknown>>

export interface Client {
  readonly name: string
  readonly outcome: Outcome
  /** The reason why the client cannot run on this machine. */
  readonly missing?: string | undefined
  play(fixture: Scene): Promise<Outcome>
}

async function startLoggerhead(nodes: 1 | 3): Promise<Server[]> {
  const credentials = { accessKeyId: 'compat', secretAccessKey: 'secret/of+the-tests' }
  const settings = {
    'loggerhead.s3.access.key.id': credentials.accessKeyId,
    'loggerhead.s3.secret.access.key': credentials.secretAccessKey,
  }
  const { urls, remove } = await starterOf('loggerhead.s3.listeners')(nodes, { settings })
  return urls.map(endpoint => ({ endpoint, credentials, stop: remove }))
}

/** Declares a test for each client and server. With three nodes, each client runs against each of them. */
export function s3Suite(clients: readonly Client[], nodes: 1 | 3 = process.env.COMPAT_CLUSTER ? 3 : 1): void {
  for (const { name, missing } of clients) if (missing) console.error(`SKIPPED ${name}: ${missing}`)
  against(nodes === 1 ? 'Loggerhead' : 'three nodes of Loggerhead', () => startLoggerhead(nodes), clients)
  if (nodes === 3 || !process.env.COMPAT_LIVE?.split(',').some(suite => suite.startsWith('s3/'))) return
  const withDifferences = (client: Client) => ({
    ...client,
    outcome: { ...client.outcome, ...seaweedDifferences[client.name] },
  })
  if (hasSeaweed) against('SeaweedFS', async () => [await startSeaweed()], clients.map(withDifferences))
  else console.error('SKIPPED the comparison with SeaweedFS: weed is not on the PATH')
}

function against(title: string, start: () => Promise<Server[]>, clients: readonly Client[]): void {
  describe(`against ${title},`, () => {
    let servers: Server[] = []
    let buckets = 0
    beforeAll(async () => {
      servers = await start()
    })
    afterAll(() => servers[0]?.stop())

    for (const { name, outcome, missing, play } of clients)
      test.skipIf(missing)(`${name} has its outcome`, { timeout: 600_000 }, async () => {
        for (const server of servers)
          expect(await play(await sceneOf(server, `bucket-${++buckets}`))).toEqual(outcome)
      })
  })
}

async function sceneOf({ endpoint, credentials }: Server, bucket: string): Promise<Scene> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-s3-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  // A client must not find the user's own keys or settings.
  const shared = {
    PATH: process.env.PATH,
    HOME: folder,
    LC_ALL: 'C.UTF-8',
    AWS_ENDPOINT_URL: endpoint,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  }
  const run: Scene['run'] = async ([program, ...args], env) =>
    (await runOrThrow(program!, args, { cwd: folder, env: { ...shared, ...env }, timeoutMs: 180_000 })).trim()
  return { endpoint, credentials, bucket, folder, run }
}
