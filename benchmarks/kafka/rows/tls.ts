/** Rows about encryption and logins. */
import { setPriority } from 'node:os'
import { KafkaClient } from '../../../src/client/kafka-client.ts'
import { freePort } from '../../../test/support/harness/process.ts'
import { contenders, type Server } from '../bench.ts'
import { world } from '../client.ts'
import { compare, inTurn, warmUp } from '../turns.ts'
import { largeBatches, producing, smallRequests } from './produce.ts'
import { atLeast, finding, type Row } from './row.ts'

export const encrypted: Row = {
  id: 'tls',
  title: 'TLS 1.3',
  async measure(bench) {
    const ours = await bench.started({ ...contenders.ours, hasTls: true })
    const kafka = await bench.started({ ...contenders.kafka, hasTls: true })
    const turns = { roundsFactor: 1 / 2 }
    const requests = await compare(bench, { ours, kafka }, producing(bench, smallRequests), turns)
    const batches = await compare(bench, { ours, kafka }, producing(bench, largeBatches), turns)
    for (const broker of [ours, kafka]) await bench.fill(broker, largeBatches, 64 * 2 ** 20)
    const fetch = (server: Server, seconds: number) =>
      bench.run('fetch', server, { ...largeBatches, seconds })
    const fetched = await compare(bench, { ours, kafka }, fetch, turns)
    const must = atLeast(1)
    return [
      finding(requests, 'requestsPerSecond', { what: '20 connections, 1 record of 100 B', must }),
      finding(batches, 'megabytesPerSecond', { what: '1 connection, batches of 1 MB', must }),
      finding(batches, 'cpuSecondsPerGB', { what: 'CPU time for these batches' }),
      finding(fetched, 'megabytesPerSecond', { what: 'fetch the newest 64 MiB', must }),
    ]
  },
}

const LOGINS_PER_SECOND = 100
/** The clients compute more than the broker. So they must not take its processor. */
const LOW_PRIORITY = 15
const login = { mechanism: 'SCRAM-SHA-256', user: 'bench', password: 'secret' } as const

/** Opens connections that log in, until `isOver` returns true. Returns their number. */
async function logInOften(port: number, isOver: () => boolean): Promise<number> {
  setPriority(LOW_PRIORITY)
  const logIn = async () => {
    const client = new KafkaClient({
      bootstrap: [{ host: '127.0.0.1', port }],
      world,
      login,
      timeoutMs: 10_000,
    })
    await client.toAny()
    await client.close()
  }
  const all: Promise<void>[] = []
  const began = performance.now()
  while (!isOver()) {
    const due = ((performance.now() - began) / 1_000) * LOGINS_PER_SECOND
    while (all.length < due) all.push(logIn())
    await new Promise(resolve => setTimeout(resolve, 5))
  }
  await Promise.all(all)
  return all.length
}

export const logins: Row = {
  id: 'logins',
  title: '1,000 requests/s beside 100 logins/s (SCRAM-SHA-256); the limit is the same broker without logins',
  async measure(bench) {
    const port = await freePort()
    const ours = await bench.started({
      kind: 'loggerhead',
      otherListener: `LOGIN://127.0.0.1:${port}`,
      settings: {
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT',
        'loggerhead.users': `${login.user}:${login.password}`,
      },
    })
    const run = async (hasLogins: boolean, seconds: number) => {
      let isOver = !hasLogins
      const loggingIn = logInOften(port, () => isOver)
      try {
        return await bench.run('latency', ours, {
          topic: 'latency',
          records: 1,
          bytes: 100,
          rate: 1_000,
          seconds,
        })
      } finally {
        isOver = true
        await loggingIn
      }
    }
    await warmUp(bench, { ours }, (_, seconds) => run(true, seconds))
    // The disk decides the p99 of a round, so there must be many.
    const samples = await inTurn(bench, { ours: true, limit: false }, run, {
      roundsFactor: 2,
      settles: false,
    })
    return [finding(samples, 'p99Ms', { must: { of: 'limit', atMost: 2 } })]
  },
}
