/**
 * Starts the programs that show what the machine allows without a broker: the bare servers of the load
 * generator, and a Node that only listens.
 */
import { mkdir, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { freePort, type Launched, lastLines, launch, until } from '../../compat-tests/support/process.ts'
import type { Broker } from '../brokers.ts'
import { node } from '../install.ts'
import { flagsOf, generator, type Shape } from '../load.ts'

export interface BareRecipe {
  kind: 'bare-writes' | 'bare-reads' | 'bare-node'
  shape?: Shape
  /** The number of servers that get every write, 1 by default. */
  nodes?: number
}

export interface BareServer extends Pick<Broker, 'address' | 'pids' | 'folder' | 'remove'> {
  /** The time from the start of the process until it accepted a connection. */
  readonly startMs: number
}

export async function startBare({ kind, shape, nodes = 1 }: BareRecipe, folder: string): Promise<BareServer> {
  await mkdir(folder)
  const logFile = join(folder, 'server.log')
  const started: Launched[] = []

  async function startOne(followers: string): Promise<{ address: string; startMs: number }> {
    const port = await freePort()
    const address = `127.0.0.1:${port}`
    const began = performance.now()
    const server =
      kind === 'bare-node'
        ? launch(node, ['--eval', `require('node:net').createServer().listen(${port})`], logFile)
        : launch(
            generator,
            [kind, `-broker=${address}`, ...flagsOf({ ...shape, folder, followers })],
            logFile,
          )
    started.push(server)
    const isUp = () => {
      if (!server.isRunning) throw new Error(`${kind} ended:\n${lastLines(logFile)}`)
      return accepts(port)
    }
    await until(`${kind} to listen`, isUp, 120_000, 1)
    return { address, startMs: performance.now() - began }
  }

  const followers: string[] = []
  while (followers.length < nodes - 1) followers.push((await startOne('')).address)
  return {
    ...(await startOne(followers.join(' '))),
    pids: started.map(({ pid }) => pid),
    folder,
    async remove() {
      for (const server of started) server.kill('SIGKILL')
      await Promise.all(started.map(({ ended }) => ended))
      await rm(folder, { recursive: true, force: true })
    },
  }
}

function accepts(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect(port, '127.0.0.1', () => resolve(true)).end()
    socket.on('error', () => resolve(false))
  })
}
