/**
 * The rows of the benchmark of the schema registry, with their goals.
 *
 * Every subject has a name that no earlier run has used, so the peer need not be empty.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createTopic } from '../../test/support/clients/requests.ts'
import { Connection, recordBatch } from '../../test/support/clients/wire.ts'
import { sleep } from '../../test/support/harness/process.ts'
import { prepareBroker } from '../brokers.ts'
import { type Finding, type Must, median } from '../finding.ts'
import { type LoadReport, load } from '../load.ts'
import { atLeast, atMost, compareIdle, finding, inTurn, REST_MS, startIdle } from '../rounds.ts'
import { formats } from './schemas.ts'
import { prepareLoggerhead, type Registry, type Request } from './servers.ts'

export interface Bench {
  /** The folder in which the package is installed. */
  readonly folder: string
  /** The folder with the package of an older commit, if there is one. */
  readonly baseFolder: string | undefined
  /** Loggerhead's registry, and then the peer if there is one. */
  readonly registries: readonly Registry[]
  readonly rounds: number
  readonly seconds: number
  scaled(count: number): number
}

type Row = (bench: Bench) => Promise<Finding[]>

const range = (count: number) => Array.from({ length: count }, (_, index) => index)

let names = 0
const newName = () => `Bench${Date.now()}x${names++}`
const registration = (name: string, revision = 0): Request => [
  'POST',
  `/subjects/${name}/versions`,
  formats.Avro(name, revision),
]

/** Like `inTurn`, after runs that only warm the registries up. */
async function warmInTurn<Sample>(
  { registries, rounds }: Bench,
  measure: (registry: Registry) => Promise<Sample>,
) {
  for (const registry of registries) await registry.warmUp(rounds, () => measure(registry))
  return inTurn(registries, rounds, measure)
}

const throughput = (what: string, reports: LoadReport[][], must: Must) => [
  finding(what, 'requests/s', reports, report => report.requestsPerSecond, must),
  finding(what, 'CPU µs/request', reports, report => report.cpuMicrosecondsPerRequest),
]

/** Returns a row in which 50 connections ask about 500 subjects. */
const reads =
  (what: string, must: Must, requestOf: (name: string, id: number) => Request): Row =>
  async bench => {
    const { registries, seconds, scaled } = bench
    const requestsOf = new Map(registries.map(registry => [registry, [] as Request[]]))
    for (const name of range(scaled(500)).map(newName))
      for (const [registry, requests] of requestsOf)
        requests.push(requestOf(name, (await registry.send<{ id: number }>(registration(name))).id))
    const reports = await warmInTurn(bench, registry =>
      registry.load(requestsOf.get(registry)!, { connections: 50, seconds }),
    )
    return throughput(`${what}, 50 connections`, reports, must)
  }

const writes =
  (connections: number, must: Must): Row =>
  async bench => {
    const reports = await warmInTurn(bench, registry =>
      registry.load(
        range(bench.scaled(1_000)).map(() => registration(newName())),
        { connections, once: true },
      ),
    )
    return throughput(
      `new schemas, ${connections === 1 ? 'one client' : `${connections} clients`}`,
      reports,
      must,
    )
  }

const transitive: Row = async bench => {
  const { registries, scaled } = bench
  const findings: Finding[] = []
  for (const [format, schemaOf] of Object.entries(formats)) {
    const name = newName()
    const path = `/subjects/${name}/versions`
    let revision = 0
    for (const registry of registries)
      await registry.send(['PUT', `/config/${name}`, { compatibility: 'FULL_TRANSITIVE' }])
    for (; revision < scaled(200); revision++)
      for (const registry of registries) await registry.send(['POST', path, schemaOf(name, revision)])
    const times = await warmInTurn(bench, async registry => {
      const samples: number[] = []
      for (const _ of range(9)) {
        const began = performance.now()
        const { version } = await registry.send<{ version: number }>([
          'POST',
          path,
          schemaOf(name, revision++),
        ])
        samples.push(performance.now() - began)
        for (const query of ['', '?permanent=true'])
          await registry.send(['DELETE', `${path}/${version}${query}`])
      }
      return median(samples)
    })
    findings.push(
      finding(
        `a new version against ${scaled(200)}, FULL_TRANSITIVE, ${format}`,
        'ms',
        times,
        Number,
        atMost(1, 0.3),
      ),
    )
  }
  return findings
}

/** The peer is a process of its own, so all its memory is added. Loggerhead's start includes the broker's. */
const start: Row = async ({ folder, registries, rounds, scaled }) => {
  const sides = registries.filter(registry => registry.process)
  const subjects = range(scaled(5_000)).map(newName)
  for (const revision of range(10))
    for (const registry of sides)
      await registry.load(
        subjects.map(name => registration(name, revision)),
        { connections: 20, once: true, seconds: 600 },
      )
  const { broker } = await prepareLoggerhead(folder, 'empty')
  const { megabytes: ofBroker } = await startIdle(broker)
  const samples = await inTurn(sides, rounds, async registry => {
    await registry.process!.end('SIGTERM')
    const ms = await registry.start(`/subjects/${subjects.at(-1)}/versions/10`)
    await sleep(REST_MS)
    return { ms, megabytes: (await registry.residentMegabytes()) - (registry === sides[0] ? ofBroker : 0) }
  })
  const what = `start with ${(subjects.length * 10).toLocaleString('en-US')} more versions`
  return [
    finding(what, 'ms until the first answer', samples, ({ ms }) => ms, atMost(1 / 5, 1 / 10)),
    finding(what, 'added MB', samples, ({ megabytes }) => megabytes, atMost(1 / 4, 1 / 8)),
  ]
}

const unasked: Row = async ({ folder, baseFolder, rounds }) => {
  const off = { 'loggerhead.schemas.listeners': '' }
  const sides = [
    async () => (await prepareLoggerhead(folder, 'unasked')).broker,
    () =>
      prepareBroker('without', { kind: 'loggerhead', settings: baseFolder ? {} : off }, baseFolder ?? folder),
  ]
  const what = `a broker that is not asked, against ${baseFolder ? 'the older commit' : 'one with the registry off'}`
  return compareIdle(what, sides, 3 * rounds)
}

const check: Row = async ({ folder, rounds, seconds }) => {
  const records = 100
  const { broker, registry } = await prepareLoggerhead(folder, 'check')
  await broker.start()
  const connection = await Connection.open('127.0.0.1', broker.nodes[0]!.place.port)
  await createTopic(connection, 'checked', 1, { 'confluent.value.schema.validation': 'true' })
  await createTopic(connection, 'unchecked', 1)
  connection.close()
  const { id } = await registry.send<{ id: number }>([
    'POST',
    '/subjects/checked-value/versions',
    formats.Avro('Checked', 0),
  ])
  const value = Buffer.alloc(100)
  value.writeInt32BE(id, 1)
  const batch = join(folder, 'batch')
  await writeFile(batch, recordBatch(range(records).map(() => ({ value }))))
  const topics = ['checked', 'unchecked']
  const produce = (topic: string) =>
    load('produce', broker, { topic, batch, records, seconds, 'bytes-max': 500e6 })
  await inTurn(topics, 2, produce)
  const reports = await inTurn(topics, rounds, produce)
  await broker.remove()
  const what = 'produce 100 × 100 B with the check of ids, against without'
  return [
    finding(
      what,
      'CPU ns/record',
      reports,
      report => (report.cpuMicrosecondsPerRequest * 1_000) / records,
      atMost(1.1, 1.03),
    ),
  ]
}

/** The rows by the names for `--rows`. */
export const rows: Readonly<Record<string, Row>> = {
  id: reads('schema by id', atLeast(2, 4), (_, id) => ['GET', `/schemas/ids/${id}`]),
  lookup: reads('look-up by text', atLeast(1.5, 3), name => [
    'POST',
    `/subjects/${name}`,
    formats.Avro(name, 0),
  ]),
  latest: reads('latest version', atLeast(1.5, 3), name => ['GET', `/subjects/${name}/versions/latest`]),
  'register-1': writes(1, atLeast(1, 2)),
  'register-20': writes(20, atLeast(3, 10)),
  transitive,
  start,
  check,
  unasked,
}
