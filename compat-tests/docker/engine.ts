/**
 * Provides a Docker engine for the suites. If no engine runs on this machine, this file starts a temporary
 * engine with `docker/test/engine`, and stops it at the end of the run.
 */
import { spawnSync } from 'node:child_process'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run, runOrThrow } from '../../test/support/harness/process.ts'

export const repository = fileURLToPath(new URL('../..', import.meta.url))

export interface Engine {
  /** Address of the engine, in the format of DOCKER_HOST. Undefined means Docker's default address. */
  readonly host: string | undefined
  /** A folder for temporary files, which is always removed at the end. */
  readonly folder: string
  close(): void
}

/** Thrown if there is no Docker engine or no base image. The message contains the reason. */
export class NoDocker extends Error {
  override name = 'NoDocker'
}

export async function openEngine(): Promise<Engine> {
  const isRunning = await hasRun('docker', ['version'])
  const script = join(repository, 'docker/test/engine')
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-docker-'))
  const close = () => void spawnSync(script, ['stop', folder], { timeout: 60_000 })
  process.once('exit', close)
  if (isRunning) return { host: process.env.DOCKER_HOST, folder, close }
  const { code, stdout, stderr } = await run(script, ['start', folder], { timeoutMs: 90_000 })
  if (code === 0) return { host: stdout.trim(), folder, close }
  close()
  throw new NoDocker(
    `no Docker engine runs here, and none could be started: ${stderr.trim().split('\n').at(-1)}`,
  )
}

/**
 * Returns the name of the base image. This is the official image if the engine has it or can pull it.
 * Otherwise a replacement is built on this machine.
 */
export async function baseImage(official: string, standIn: string, folder: string): Promise<string> {
  if (await hasRun('docker', ['image', 'inspect', official])) return official
  if (await hasRun('docker', ['pull', '--quiet', official], 300_000)) return official
  const { code, stderr } = await run(join(repository, 'docker/test/base-image'), [standIn], {
    env: { ...process.env, TMPDIR: folder },
    timeoutMs: 300_000,
  })
  if (code === 0) return standIn
  throw new NoDocker(
    `${official} cannot be pulled, and no replacement could be built: ${stderr.trim().split('\n').at(-1)}`,
  )
}

/** Builds an image. `options` are further options of `docker build`. */
export async function buildImage(
  dockerfile: string,
  context: string,
  options: readonly string[],
): Promise<void> {
  const proxies = ['http_proxy', 'https_proxy', 'no_proxy'].filter(name => process.env[name])
  // DOCKER_BUILDKIT=0 selects the older builder, which every engine has.
  const env = { ...process.env, DOCKER_BUILDKIT: '0' }
  // The build downloads packages through the network of this machine.
  const build = ['build', '--network', 'host', '--force-rm', '-f', dockerfile]
  const args = [...build, ...proxies.flatMap(name => ['--build-arg', name]), ...options, context]
  await runOrThrow('docker', args, { env, timeoutMs: 300_000 })
}

async function hasRun(command: string, args: readonly string[], timeoutMs = 30_000): Promise<boolean> {
  const finished = await run(command, args, { timeoutMs }).catch(() => undefined)
  return finished?.code === 0
}
