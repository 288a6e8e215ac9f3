/**
 * Prepares the servers for the benchmarks of objects, volumes and file systems. All keep their data on the
 * same disk. The peers run as programs, and none of their code is part of Loggerhead.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort, type Launched, launch, runOrThrow } from '../../test/support/harness/process.ts'
import { type Broker, prepareBroker, type Settings } from '../brokers.ts'

export interface Place {
  /** The folder with the installed package, and for all data. */
  readonly folder: string
  /** The folder in which each broker leaves a CPU profile of its whole life. */
  readonly profile?: string | undefined
}

export interface Server {
  readonly name: string
  /** The ports of the measured protocol, one for each node. */
  readonly ports: readonly number[]
  pids(): readonly number[]
  /** Starts the processes, and does not wait until they serve. */
  launch(): Promise<void> | void
  remove(): Promise<void>
}

export interface Ours extends Server {
  readonly broker: Broker
  /** The ports of each node's metrics, and of its turn meter if it has one. */
  readonly meters: readonly { metrics: number; turns: number }[]
}

export type Prepare<S> = (place: Place, nodes: number) => Promise<S>

/** The error of a row or a peer that needs a program which this machine cannot get. */
export class MissingTool extends Error {}

export const portsFor = (nodes: number) => Array.fromAsync({ length: nodes }, freePort)

export async function prepareOurs(
  { folder, profile }: Place,
  nodes: number,
  hasTurnMeter: boolean,
  settingsFor: (port: number) => Settings,
): Promise<Ours> {
  const [ports, metrics, turns] = [await portsFor(nodes), await portsFor(nodes), await portsFor(nodes)]
  const settingsOf = (id: number) => ({
    ...settingsFor(ports[id - 1]!),
    'loggerhead.http.port': `${metrics[id - 1]}`,
  })
  const nodeFlagsOf = (id: number) =>
    hasTurnMeter ? ['--import', import.meta.resolve(`../kafka/turn-meter.mjs?port=${turns[id - 1]}`)] : []
  const nodeFlags = profile ? ['--cpu-prof', `--cpu-prof-dir=${profile}`] : []
  const recipe = { kind: 'loggerhead', nodes, settingsOf, nodeFlags, nodeFlagsOf } as const
  const broker = await prepareBroker(`loggerhead-${ports[0]}`, recipe, folder)
  return {
    name: 'Loggerhead',
    ports,
    broker,
    meters: metrics.map((port, at) => ({ metrics: port, turns: turns[at]! })),
    pids: () => broker.pids,
    launch: () => broker.nodes.forEach(node => void node.launch()),
    async remove() {
      // A process that is killed writes no profile.
      if (profile) await broker.stop()
      await broker.remove()
    },
  }
}

interface Programs {
  ports: number[]
  /** The command line of each node. They run in the peer's folder. */
  commands: string[][]
  /** The steps that make the running programs serve. */
  configure?: () => Promise<void>
  /** Files that the programs leave outside of their folder. */
  litter?: string[]
}

/** Returns a function that prepares a peer. The peer also has all fields of its description. */
export function peer<P extends Programs>(
  name: string,
  describe: (folder: string, nodes: number) => Promise<P>,
): Prepare<P & Server> {
  return async (place, nodes) => {
    const folder = await mkdtemp(join(place.folder, 'peer-'))
    const programs = await describe(folder, nodes)
    const processes: Launched[] = []
    return {
      ...programs,
      name,
      pids: () => processes.map(({ pid }) => pid),
      async launch() {
        for (const command of programs.commands)
          processes.push(launch('env', command, `${folder}.log`, { cwd: folder }))
        await programs.configure?.()
      },
      async remove() {
        for (const one of processes.splice(0)) {
          one.kill('SIGKILL')
          await one.ended
        }
        await runOrThrow('rm', ['-rf', folder], { timeoutMs: 300_000 })
        for (const path of programs.litter ?? []) await rm(path, { force: true })
      },
    }
  }
}
