/** The volume `db` on simulated brokers, and clients of NBD that reach it. */
import type { Volume } from '../../src/services/volumes/state/machine.ts'
import type { ConsoleScene, SceneOptions } from './console-scene.ts'
import { createVolume, NBD_PORT, playExports } from './export-scene.ts'
import { NbdClient } from './nbd-client.ts'

/** The last block is not whole. */
export const DB_BYTES = (8 << 20) + 512

interface Route {
  /** Default: 1. */
  readonly nodeId?: number
  /** The client's address. Default: 10.0.0.1. */
  readonly from?: string
}

export interface NbdScene extends Pick<ConsoleScene, 'cluster'> {
  readonly scene: ConsoleScene
  readonly volume: Volume
  /** Returns a client that has not chosen an export yet. */
  connect(flags?: number): Promise<NbdClient>
  open(name: string, options?: Route & { isStructured?: boolean }): Promise<NbdClient>
}

export function playNbd(story: (scene: NbdScene) => Promise<void>, options?: SceneOptions): Promise<void> {
  return playExports(async scene => {
    const { cluster } = scene
    const route = ({ nodeId = 1, from = '10.0.0.1' }: Route) =>
      [cluster.simulation.network.host(from), { host: `broker-${nodeId}`, port: NBD_PORT }] as const
    await story({
      scene,
      cluster,
      volume: await createVolume(cluster, 'db', { size: DB_BYTES }),
      connect: flags => NbdClient.connect(...route({}), flags),
      open: (name, given = {}) => NbdClient.open(...route(given), name, given),
    })
  }, options)
}

/** Returns `ok`, or the message of the error, which begins with its code. */
export function outcomeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'ok',
    error => error.message,
  )
}
