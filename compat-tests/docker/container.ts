/**
 * Runs containers of the image under test with the `docker` command, as users do. At the end of each suite,
 * its containers and volumes are removed.
 */
import { afterAll, describe, inject } from 'vitest'
import { type Finished, run, runOrThrow, until } from '../../test/support/harness/process.ts'

const provided = inject('docker')

/** Name of the image under test. It is empty if there is no Docker engine. All tests are skipped then. */
export const image = 'image' in provided ? provided.image : ''
if ('image' in provided && provided.host !== undefined) process.env.DOCKER_HOST = provided.host

/** Declares a suite. The suite is skipped if there is no Docker engine. */
export const describeDocker = describe.skipIf('missing' in provided)

export const docker = (args: readonly string[], timeoutMs = 60_000) =>
  runOrThrow('docker', args, { timeoutMs })

export interface ContainerOptions {
  /** Options of `docker run`. */
  options?: readonly string[]
  /** Arguments after the name of the image. They are passed to the program in the container. */
  command?: readonly string[]
}

const containers = new Set<string>()
const volumes = new Set<string>()

afterAll(async () => {
  if (containers.size > 0) await docker(['rm', '--force', '--volumes', ...containers])
  if (volumes.size > 0) await docker(['volume', 'rm', ...volumes])
})

/** Starts a container in the background. */
export async function startContainer({
  options = [],
  command = [],
}: ContainerOptions = {}): Promise<Container> {
  const id = (await docker(['run', '--detach', ...options, image, ...command])).trim()
  containers.add(id)
  return new Container(id)
}

/** Runs a container, and waits until it ends. */
export function runContainer({ options = [], command = [] }: ContainerOptions = {}): Promise<Finished> {
  return run('docker', ['run', '--rm', ...options, image, ...command])
}

export async function createVolume(): Promise<string> {
  const name = (await docker(['volume', 'create'])).trim()
  volumes.add(name)
  return name
}

export class Container {
  readonly id: string
  constructor(id: string) {
    this.id = id
  }

  /** Returns the port on this machine under which the container's port `inside` is published. */
  async port(inside: number): Promise<number> {
    const [line = ''] = (await docker(['port', this.id, `${inside}/tcp`])).split('\n')
    return Number(line.split(':').at(-1))
  }

  async logs(): Promise<string> {
    const { stdout, stderr } = await run('docker', ['logs', this.id])
    return stdout + stderr
  }

  /**
   * Waits until the container's log reports `count` times that the broker is ready. After a restart, the log
   * still has the lines of earlier starts.
   */
  async waitReady(count = 1): Promise<this> {
    await until(
      'the line that says ready',
      async () => {
        const starts = (await this.logs()).split('"event":"ready"').length - 1
        if (starts < count && !(await this.state()).Running) throw new Error(`ended: ${await this.logs()}`)
        return starts >= count
      },
      60_000,
    )
    return this
  }

  exec(command: readonly string[], options: readonly string[] = []): Promise<Finished> {
    return run('docker', ['exec', ...options, this.id, ...command])
  }

  async state(): Promise<{
    Running: boolean
    ExitCode: number
    Health?: { Status: string; Log: { Output: string }[] }
  }> {
    return JSON.parse(await docker(['inspect', '--format', '{{json .State}}', this.id]))
  }

  /** Ends the container with a signal, and returns the exit code and the duration. */
  async end(signal: 'TERM' | 'KILL'): Promise<{ exitCode: number; ms: number }> {
    const began = performance.now()
    await docker(['kill', '--signal', signal, this.id])
    const exitCode = Number((await docker(['wait', this.id])).trim())
    return { exitCode, ms: performance.now() - began }
  }

  async startAgain(): Promise<void> {
    await docker(['start', this.id])
  }
}
