/**
 * Turns the variants of a route's fields into few `HostileRequest`s. There are tens of thousands of variants,
 * and a flood takes a second. So each variant is sent alone, and the floods consist of those that have cost
 * most.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HostileRequest } from '../suite.ts'
import type { Send } from './transport.ts'

/**
 * The hostile variants of one field. A builder returns undefined if the protocol cannot express its variant.
 */
export interface Series {
  readonly route: string
  readonly field: string
  readonly builders: readonly (() => Send | undefined)[]
}

interface Measured {
  readonly name: string
  readonly build: () => Send | undefined
  readonly cpuMs: number
}

/** The next variant follows when the broker has been idle for this long, as it is during a long poll. */
const PATIENCE_MS = 15
const PATIENCE_POLLS_MAX = 60
/**
 * Of this many clients in a flood, one sends the costliest variant of some field, and the rest that of all.
 */
const MIXED_EVERY = 5
const JOINED_SERIES = 40
const REPORTED_CPU_MS = 100

export function series(route: string, field: string, builders: Series['builders']): Series {
  return { route, field, builders }
}

/** Each route has a request for its fields. Routes share their parsers, and so the requests against these. */
export function requestsOf(all: readonly Series[], brokerPid: number): HostileRequest[] {
  const isForParser = ({ route, field }: Series) =>
    !/^nbd|delete/i.test(route) &&
    /^(degenerate bodies|an unknown field|declared sizes|many parameters)$/.test(field)
  const byRoute = Map.groupBy(
    all.filter(series => !isForParser(series)),
    ({ route }) => route,
  )
  return [
    ...Array.from(byRoute, ([route, group]) => requestOf(route, group, brokerPid)),
    ...joinedRequestsOf('parsers', all.filter(isForParser), brokerPid),
  ]
}

/** Returns requests that each have the series of several routes of a port. */
export function joinedRequestsOf(kind: string, all: readonly Series[], brokerPid: number): HostileRequest[] {
  const requests: HostileRequest[] = []
  for (const ofPort of Map.groupBy(all, ({ route }) => route.split(' ')[0]).values())
    while (ofPort.length > 0)
      requests.push(
        requestOf(`${ofPort[0]!.route} and following: ${kind}`, ofPort.splice(0, JOINED_SERIES), brokerPid),
      )
  return requests
}

/** The first client sends all variants in turn. Later ones are a flood, and do not read their responses. */
function requestOf(name: string, group: readonly Series[], brokerPid: number): HostileRequest {
  const floods = new WeakMap<AbortSignal, Send[]>()
  let measuring: Promise<Measured[]> | undefined
  let clients = 0
  return {
    name,
    whenSent: async () => void (await measuring),
    async send(signal) {
      if (!measuring) {
        const responses: Promise<void>[] = []
        measuring = measure(group, brokerPid, signal, responses)
        await measuring
        return Promise.all(responses)
      }
      const costliest = await measuring
      const sends = floods.get(signal) ?? costliest.flatMap(({ build }) => build() ?? [])
      floods.set(signal, sends)
      const index = ++clients % MIXED_EVERY === 0 ? (clients / MIXED_EVERY) % sends.length : 0
      return sends[index]?.(signal, false)
    },
  }
}

/** Sends each variant alone. Returns the costliest one of each field, in descending order of cost. */
async function measure(
  group: readonly Series[],
  brokerPid: number,
  signal: AbortSignal,
  responses: Promise<void>[],
): Promise<Measured[]> {
  const byCost = (a: Measured, b: Measured) => b.cpuMs - a.cpuMs
  const costliest: Measured[] = []
  for (const { route, field, builders } of group) {
    const variants: Measured[] = []
    for (const [index, build] of builders.entries()) {
      const send = !signal.aborted && build()
      if (!send) continue
      const before = timesOf(brokerPid)
      const response = send(signal, true)
      responses.push(response)
      await whenAnsweredOrIdle(response, brokerPid)
      variants.push({
        name: `${route}: ${field} #${index}`,
        build,
        cpuMs: timesOf(brokerPid).cpuMs - before.cpuMs,
      })
    }
    costliest.push(...variants.sort(byCost).slice(0, 1))
  }
  for (const { name, cpuMs } of costliest)
    if (cpuMs >= REPORTED_CPU_MS) console.log(`       ${name} took ${Math.round(cpuMs)} ms`)
  return costliest.sort(byCost)
}

async function whenAnsweredOrIdle(response: Promise<void>, brokerPid: number): Promise<void> {
  const answered = Promise.allSettled([response])
  for (let polls = 0; polls < PATIENCE_POLLS_MAX; polls++) {
    const before = timesOf(brokerPid)
    if (await Promise.race([answered, sleep(PATIENCE_MS)])) return
    const { cpuMs, starvedMs } = timesOf(brokerPid)
    if (cpuMs - before.cpuMs + (starvedMs - before.starvedMs) / 8 < PATIENCE_MS / 6) return
  }
}

/** Returns how long the main thread of a process has run, and how long it has waited for a processor. */
function timesOf(pid: number) {
  const [runNs, waitNs] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')
  return { cpuMs: Number(runNs) / 1e6, starvedMs: Number(waitNs) / 1e6 }
}
