/**
 * Starts etcd and a broker with the key-value store, so that tests can send the same requests to both. etcd
 * starts only if the suite runs live. With COMPAT_CLUSTER, the store runs on three brokers, which must answer
 * like the single etcd.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { startCluster } from '../../test/support/harness/kraft-cluster.ts'
import { freePort, launch } from '../../test/support/harness/process.ts'
import { isLive } from '../support/peer-answers.ts'

/** The folder of the Go module with etcd's programs. */
export const etcdTools = fileURLToPath(new URL('go', import.meta.url))
export type Kind = 'etcd' | 'loggerhead'
/** The servers that run. */
export const kinds: readonly Kind[] = isLive ? ['etcd', 'loggerhead'] : ['loggerhead']
/** Reason why the servers cannot run on this machine. Undefined if they can run. */
export const pairMissing = isLive ? goMissing : undefined

/** Whether the store runs on three brokers. */
export const isCluster = Boolean(process.env.COMPAT_CLUSTER)

export interface Pair {
  /** The ports on which the API of etcd is served. With a cluster, this is the port of the first broker. */
  readonly ports: Readonly<Record<Kind, number>>
  /** The addresses of all servers, as `host:port`. */
  readonly endpoints: Readonly<Record<Kind, readonly string[]>>
  /** Kills each server in turn, and starts it again. The new one may not be ready when this resolves. */
  restart(kind: Kind): Promise<void>
  stop(): Promise<void>
}

export interface PairOptions {
  /** Additional arguments of etcd. */
  readonly flags?: readonly string[]
  /** Additional settings of the broker. */
  readonly settings?: Readonly<Record<string, string>>
  /** Whether the store runs on one broker, even with COMPAT_CLUSTER. */
  readonly isAlone?: boolean
}

const noEtcd = { port: 0, restart: async () => {}, stop: async () => {} }

/** Neither of the two may be ready when this resolves. */
export async function startPair({
  flags = [],
  settings = {},
  isAlone = false,
}: PairOptions = {}): Promise<Pair> {
  const etcd = isLive ? await startEtcd(flags) : noEtcd
  try {
    const ports = await Promise.all((isCluster && !isAlone ? [1, 2, 3] : [1]).map(() => freePort()))
    const brokers = await startBrokers(ports, settings)
    const restartBrokers = async () => {
      for (const broker of brokers) {
        await broker.kill()
        await broker.start()
      }
    }
    return {
      ports: { etcd: etcd.port, loggerhead: ports[0]! },
      endpoints: {
        etcd: [`127.0.0.1:${etcd.port}`],
        loggerhead: ports.map(port => `127.0.0.1:${port}`),
      },
      restart: kind => (kind === 'etcd' ? etcd.restart() : restartBrokers()),
      stop: async () => void (await Promise.all([etcd.stop(), ...brokers.map(broker => broker.remove())])),
    }
  } catch (error) {
    await etcd.stop()
    throw error
  }
}

async function startBrokers(
  ports: readonly number[],
  settings: Readonly<Record<string, string>>,
): Promise<readonly BrokerProcess[]> {
  const settingsOf = (nodeId: number) => ({
    'loggerhead.kv.listeners': `http://127.0.0.1:${ports[nodeId - 1]}`,
    ...settings,
  })
  if (ports.length > 1) return (await startCluster('loggerhead', settingsOf)).nodes
  return [await startBroker('loggerhead', { settings: settingsOf(1) })]
}

async function startEtcd(flags: readonly string[]) {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-etcd-'))
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const peer = `http://127.0.0.1:${await freePort()}`
  const program = await goProgram('etcd', etcdTools)
  const start = () =>
    launch(
      program,
      [
        ...['--data-dir', join(folder, 'data'), '--listen-client-urls', url, '--advertise-client-urls', url],
        ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
        ...['--initial-cluster', `default=${peer}`, '--log-level', 'error', ...flags],
      ],
      join(folder, 'etcd.log'),
    )
  let etcd = start()
  const end = () => {
    etcd.kill('SIGKILL')
    return etcd.ended
  }
  return {
    port,
    restart: async () => {
      await end()
      etcd = start()
    },
    stop: async () => {
      await end()
      await rm(folder, { recursive: true, force: true })
    },
  }
}
