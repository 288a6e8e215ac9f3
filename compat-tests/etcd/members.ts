/** Starts members of etcd, or of `loggerhead etcd`, with the same flags: one alone, or a cluster. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { goProgram } from '../../test/support/harness/go.ts'
import { freePort, type Launched, launch, until } from '../../test/support/harness/process.ts'
import { isLive } from '../support/peer-answers.ts'
import { etcdTools } from './pair.ts'

const loggerhead = fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url))

export type EtcdProgram = 'etcd' | 'loggerhead etcd'
/** The programs that run. etcd is one of them only if the suite runs live. */
export const programs: readonly EtcdProgram[] = isLive ? ['etcd', 'loggerhead etcd'] : ['loggerhead etcd']

export interface Member {
  readonly name: string
  /** The URL for the other members. */
  readonly peer: string
  /** The URL for clients. */
  readonly client: string
  readonly args: readonly string[]
}

/** Returns the command lines of members that know each other. Their data are in `folder`. */
export async function membersOf(
  folder: string,
  names: readonly string[],
  flags: readonly string[] = [],
): Promise<Member[]> {
  const places = []
  for (const name of names) {
    const [client, peer] = [await freePort(), await freePort()].map(port => `http://127.0.0.1:${port}`)
    places.push({ name, client: client!, peer: peer! })
  }
  const all = places.map(({ name, peer }) => `${name}=${peer}`).join(',')
  return places.map(({ name, client, peer }) => ({
    name,
    peer,
    client,
    args: [
      ...['--name', name, '--data-dir', join(folder, name), '--snapshot-count=5000', '--logger=zap'],
      ...['--listen-client-urls', client, '--advertise-client-urls', client],
      ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
      ...['--initial-cluster', all, '--initial-cluster-token', 'test', ...flags],
    ],
  }))
}

/** Returns the command to which the flags of etcd are added. */
export async function commandOf(program: EtcdProgram): Promise<[command: string, ...args: string[]]> {
  return program === 'etcd' ? [await goProgram('etcd', etcdTools)] : [process.execPath, loggerhead, 'etcd']
}

/** Starts members, and waits for the words in their logs that scripts wait for. The logs are in `folder`. */
export async function startMembers(
  program: EtcdProgram,
  folder: string,
  members: readonly Member[],
  state: 'new' | 'existing' = 'new',
): Promise<Launched[]> {
  const [command, ...first] = await commandOf(program)
  const started = members.map(({ client, args }) => {
    const log = join(folder, `${state}-${new URL(client).port}.log`)
    const env = { ...process.env, ETCD_INITIAL_CLUSTER_STATE: state }
    return { log, member: launch(command, [...first, ...args], log, { env }) }
  })
  const isReady = async (log: string) =>
    (await readFile(log, 'utf8')).includes('ready to serve client requests')
  try {
    for (const { log } of started) await until('a member to be ready', () => isReady(log))
  } catch (error) {
    for (const { member } of started) member.kill('SIGKILL')
    throw error
  }
  return started.map(({ member }) => member)
}
