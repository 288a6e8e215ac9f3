/** Finds, runs and measures the clients of volumes and of file systems. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { unpack } from '../../compat-tests/exports/debian.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { type Bench, type Goal, type Options, type Sides, usageOf } from '../blobs/bench.ts'
import { MissingTool, type Ours, type Server } from '../blobs/servers.ts'
import { atLeast } from '../rounds.ts'

/** A client that needs longer than this hangs. */
export const PATIENCE = { timeoutMs: 900_000 }

/**
 * Unpacks packages of Debian if the machine lacks a file of theirs, and lets all later programs find them.
 * Returns the root of the unpacked files, or nothing if the file was there.
 */
export async function requireFile(file: string, ...packages: string[]): Promise<string | undefined> {
  if (existsSync(file)) return undefined
  const { root, env } = await unpack(packages[0]!, packages).catch(error => {
    throw new MissingTool(`install ${packages.join(' and ')}: ${error.message}`)
  })
  process.env.PATH = env.PATH
  process.env.LD_LIBRARY_PATH = [env.LD_LIBRARY_PATH, process.env.LD_LIBRARY_PATH].filter(Boolean).join(':')
  return root
}

/** Calls the operators' API of the first node. */
export async function ask({ meters }: Ours, method: string, path: string, body: object): Promise<void> {
  const request = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(`http://127.0.0.1:${meters[0]!.metrics}${path}`, request)
  const text = await response.text()
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`)
}

/** Returns a file of random bytes, which is in the page cache. */
export async function randomFile({ folder }: Options, megabytes: number): Promise<string> {
  const file = join(folder, `random-${megabytes}`)
  const words = ['if=/dev/urandom', `of=${file}`, 'bs=1000000', `count=${megabytes}`, 'iflag=fullblock']
  if (!existsSync(file)) await runOrThrow('dd', words, PATIENCE)
  return file
}

export interface Done {
  /** The number of requests, files or megabytes. */
  readonly amount: number
  /** The time that the client has measured. Default: the client's whole life. */
  readonly seconds?: number
}

/** Runs a client. Returns its speed, and the server's CPU time for each unit of work. */
export async function measure(server: Server, work: () => Promise<Done>) {
  const [before, began] = [await usageOf(server), performance.now()]
  const { amount, seconds = (performance.now() - began) / 1_000 } = await work()
  const { cpuSeconds } = await usageOf(server)
  return { perSecond: amount / seconds, cpuMicros: ((cpuSeconds - before.cpuSeconds) * 1e6) / amount }
}

export function printSpeed<S extends Server, Peer extends string>(
  bench: Bench<S, Peer>,
  what: string,
  unit: string,
  samples: Sides<Peer, Awaited<ReturnType<typeof measure>>[]>,
  goal: Goal<Peer>,
): void {
  bench.print(what, `${unit}/s`, samples, one => one.perSecond, goal)
  bench.print(what, `CPU µs ÷ ${unit}`, samples, one => one.cpuMicros)
}

/** A way to copy a file of this machine to a new place on a server, and back. */
interface Copier<S> {
  readonly name: string
  /** Prepares the new place, and returns its URL. */
  place(server: S, megabytes: number): Promise<string> | string
  /** Returns when the bytes are synced. */
  put(file: string, url: string): Promise<unknown>
  /** Reads all bytes, and drops them. */
  get(url: string): Promise<unknown>
  /** A shell command that prints the bytes at the URL `$0`. */
  readonly print: string
}

/** Compares copies in both directions. A smaller copy warms the servers up, and is compared byte by byte. */
export async function compareCopies<S extends Server, Peer extends string>(
  bench: Bench<S, Peer>,
  servers: Sides<Peer, S>,
  megabytes: number,
  copier: Copier<S>,
): Promise<void> {
  const urls = new Map<S, string>()
  const put = async (server: S, amount: number) => {
    const [file, url] = [await randomFile(bench.options, amount), await copier.place(server, amount)]
    urls.set(server, url)
    return measure(server, () => copier.put(file, url).then(() => ({ amount })))
  }
  const get = (server: S) =>
    measure(server, () => copier.get(urls.get(server)!).then(() => ({ amount: megabytes })))
  const warmUp = async (server: S) => {
    const amount = Math.ceil(megabytes / 10)
    await put(server, amount)
    const words = [urls.get(server)!, await randomFile(bench.options, amount)]
    await runOrThrow('sh', ['-c', `${copier.print} | cmp - "$1"`, ...words], PATIENCE)
  }
  await randomFile(bench.options, megabytes)
  await bench.inTurn(servers.keys(), side => warmUp(servers.get(side)!), 1)
  const what = `${copier.name} of ${megabytes} MB`
  const puts = await bench.inTurn(servers.keys(), side => put(servers.get(side)!, megabytes))
  printSpeed(bench, `${what} in, synced at its end on both sides`, 'MB', puts, atLeast(0.5))
  const gets = await bench.inTurn(servers.keys(), side => get(servers.get(side)!))
  printSpeed(bench, `${what} out`, 'MB', gets, atLeast(0.5))
}
