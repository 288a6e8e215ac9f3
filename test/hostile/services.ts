/**
 * The suites for all ports other than Kafka's. `services/` derives their requests from schemas and tables.
 */

import { readFileSync } from 'node:fs'
import type { Services } from '../../src/services/catalogue.ts'
import { SERVICES } from '../../src/services/index.ts'
import { parseLog } from '../support/checkers/log-defects.ts'
import { until } from '../support/harness/process.ts'
import type { ProbedBroker } from './probed-broker.ts'
import { nbdRequestsOf, nfsRequestsOf } from './services/export-requests.ts'
import { httpRequestsOf } from './services/http-requests.ts'
import { httpRoutesOf } from './services/http-routes.ts'
import { hugeRecordRequestsOf } from './services/huge-records.ts'
import { joinedRequestsOf, requestsOf, type Series } from './services/series.ts'
import {
  ask,
  fillBucket,
  fillFileSystem,
  fillRegistry,
  fillStore,
  fillTopics,
  fillVolume,
  LARGE,
  type Target,
} from './services/state.ts'
import { storeRequestsOf } from './services/store-requests.ts'
import type { HostileRequest, HostileSuite } from './suite.ts'

const PORTS = (SERVICES as Services).flatMap(({ port }) => port ?? [])
const SETTINGS = {
  ...Object.fromEntries(PORTS.map(({ setting, scheme = 'http' }) => [setting, `${scheme}://127.0.0.1:0`])),
  'loggerhead.http.host': '127.0.0.1',
  'loggerhead.events.push.allowed.networks': '127.0.0.0/8',
  'auto.create.topics.enable': 'false',
}
const ADMIN = { name: 'admin', password: 'admin-secret' }

/** The services of a broker without logins. */
export const servicesSuite: HostileSuite = {
  name: 'services',
  options: () => ({ settings: SETTINGS }),
  async generate(broker) {
    const target = { ports: await portsOf(broker), login: {} }
    // Beside the others, the creation of its partitions could time out.
    await fillTopics(target)
    const [uploadId, handles] = await Promise.all([
      fillBucket(target),
      fillFileSystem(target),
      ...[fillStore, fillRegistry, fillVolume].map(fill => fill(target)),
    ])
    const routes = await httpRoutesOf(target, uploadId)
    const all = [
      ...nbdRequestsOf(target),
      ...nfsRequestsOf(target, handles),
      ...routes.flatMap(route => [...httpRequestsOf(route, target)]),
    ]
    return readsFirst(requestsOf(all, broker.pid))
  },
}

/** The event bus as a reader of what Kafka's producers have compressed. */
export const hugeRecordsSuite: HostileSuite = {
  name: 'services with huge records',
  isLongOnly: true,
  options: () => ({ settings: SETTINGS }),
  generate: async broker => hugeRecordRequestsOf({ ports: await portsOf(broker), login: {} }, broker),
}

/** With SASL and ACLs: the key-value store for its administrator, and all HTTP ports for a stranger. */
export const securedServicesSuite: HostileSuite = {
  name: 'secured services',
  options: () => ({
    listeners: ['SASL_PLAINTEXT://127.0.0.1:0'],
    settings: {
      ...SETTINGS,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': `User:${ADMIN.name}`,
      'loggerhead.users': `${ADMIN.name}:${ADMIN.password}`,
    },
  }),
  async generate(broker) {
    const ports = await portsOf(broker)
    const stranger = { ports, login: {} }
    const admin = { ports, login: { authorization: `Basic ${btoa(`${ADMIN.name}:${ADMIN.password}`)}` } }
    const withToken = { ports, login: { token: '' } }
    const logIn = async () => {
      withToken.login.token = JSON.parse(await ask(stranger, 'kv', 'POST /v3/auth/authenticate', ADMIN)).token
    }
    const prepare = async () => {
      // The last request may have deleted the keys, or revoked the token.
      await until(
        'the store to be filled',
        () =>
          fillStore(withToken).then(
            () => true,
            () => logIn().then(() => false),
          ),
        120_000,
      )
    }
    const routes = await httpRoutesOf(admin, LARGE)
    const ofStranger = [
      ...(await storeRequestsOf(stranger)),
      ...routes.flatMap(route => [...httpRequestsOf(route, stranger)]),
    ]
    const ofAdmin = (await storeRequestsOf(withToken)).filter(({ route }) => !/authenticate/i.test(route))
    const isPublic = ({ route }: Series) => /:path|reflection|health|authenticate|login/i.test(route)
    // All fields of the other routes are behind the same refusal, and so are all larger bodies.
    const refused = ofStranger
      .filter(series => !isPublic(series) && /^(valid|degenerate bodies)$/.test(series.field))
      .map(series => ({ ...series, builders: series.builders.slice(0, 8) }))
    return [
      ...readsFirst(requestsOf(ofAdmin, broker.pid)).map(request => ({ ...request, prepare })),
      // Wrong passwords come last, because they throttle the address.
      ...[
        ...joinedRequestsOf('refused', refused, broker.pid),
        ...requestsOf(ofStranger.filter(isPublic), broker.pid),
      ].map(request => ({ ...request, name: `stranger, ${request.name}` })),
    ]
  },
}

async function portsOf({ logFile }: ProbedBroker): Promise<Target['ports']> {
  const findLine = () => parseLog(readFileSync(logFile, 'utf8')).find(({ event }) => event === 'ready')
  const ready = await until('the log line "ready"', findLine)
  const portOf = (field: string) => (ready[field] as { port: number }[])[0]!.port
  return {
    http: portOf('http'),
    ...Object.fromEntries(PORTS.map(({ name, readyField = name }) => [name, portOf(readyField)])),
  }
}

/** Orders requests so that the large state lasts as long as possible. */
function readsFirst(requests: readonly HostileRequest[]): HostileRequest[] {
  const rankOf = ({ name }: HostileRequest) =>
    /delete|remove/i.test(name)
      ? 3
      : name.endsWith('parsers')
        ? 2
        : /GET|HEAD|READ|\/[Rr]ange/.test(name)
          ? 0
          : 1
  return requests.toSorted((a, b) => rankOf(a) - rankOf(b))
}
