/**
 * Starts the programs that show what the machine allows without a broker: the bare servers of the load
 * generator, the same servers in Node, and a Node that only listens.
 */
import { mkdir, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { freePort, type Launched, lastLines, launch, until } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'
import { node } from '../install.ts'
import { flagsOf, generator, type Shape } from '../load.ts'

export interface BareRecipe {
  kind: 'bare-writes' | 'bare-reads' | 'node-writes' | 'node-reads' | 'node-backlog' | 'bare-node'
  shape?: Shape
  /**
   * The file that `node-reads` serves, or the partitions' folders without their numbers for `node-backlog`.
   */
  file?: string
  /** The number of servers that get every write, 1 by default. */
  nodes?: number
}

export interface BareServer extends Pick<Broker, 'address' | 'pids' | 'folder' | 'remove'> {
  /** The time from the start of the process until it accepted a connection. */
  readonly startMs: number
}

function commandOf({ kind, shape, file }: BareRecipe, folder: string, port: number, followers: number[]) {
  if (kind === 'bare-node') return [node, '--eval', `require('node:net').createServer().listen(${port})`]
  if (kind === 'node-backlog')
    return [node, join(import.meta.dirname, 'matrix/bare-backlog.ts'), `${port}`, file!]
  const script = join(import.meta.dirname, 'node-server.ts')
  if (kind === 'node-reads') return [node, script, 'reads', `${port}`, file!]
  if (kind === 'node-writes')
    return [node, script, 'writes', `${port}`, join(folder, `${port}`), ...followers.map(String)]
  const flags = flagsOf({ ...shape, folder, followers: followers.map(addressOf).join(' ') })
  return [generator, kind, `-broker=${addressOf(port)}`, ...flags]
}

const addressOf = (port: number) => `127.0.0.1:${port}`

export async function startBare(recipe: BareRecipe, folder: string): Promise<BareServer> {
  const { kind, nodes = 1 } = recipe
  await mkdir(folder)
  const logFile = join(folder, 'server.log')
  const started: Launched[] = []

  async function startOne(followers: number[]): Promise<{ port: number; startMs: number }> {
    const port = await freePort()
    const [program, ...args] = commandOf(recipe, folder, port, followers)
    const began = performance.now()
    const server = launch(program!, args, logFile)
    started.push(server)
    const isUp = () => {
      if (!server.isRunning) throw new Error(`${kind} ended:\n${lastLines(logFile)}`)
      return accepts(port)
    }
    await until(`${kind} to listen`, isUp, 120_000, 1)
    return { port, startMs: performance.now() - began }
  }

  const followers: number[] = []
  while (followers.length < nodes - 1) followers.push((await startOne([])).port)
  const { port, startMs } = await startOne(followers)
  return {
    address: addressOf(port),
    startMs,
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
