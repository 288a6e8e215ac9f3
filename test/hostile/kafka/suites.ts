/**
 * The suites for Kafka's port. The same requests come from a user whom the ACLs allow everything, from one
 * without any right, and from a client that has not authenticated. None of them reads a long response.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { handlers } from '../../../src/broker/handlers/index.ts'
import { encodeRequest } from '../../../src/protocol/header.ts'
import { CreateAcls } from '../../../src/protocol/messages/create-acls.ts'
import { SaslAuthenticate } from '../../../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../../src/protocol/messages/sasl-handshake.ts'
import { SyncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { AclOperation, CLUSTER_NAME, ResourceType } from '../../../src/security/acl.ts'
import { RawClient } from '../../support/clients/raw-client.ts'
import { unsignedJwt } from '../../support/fakes/users.ts'
import { certificateText } from '../../support/fixtures/certificates.ts'
import { freePort } from '../../support/harness/process.ts'
import type { HostileRequest, HostileSuite } from '../suite.ts'
import { ConnectionPool } from './connection-pool.ts'
import { createLargeState } from './large-state.ts'
import { type HostileFrames, hostileFramesOf } from './variations.ts'

const HOUR_MS = '3600000'

const MECHANISMS = ['OAUTHBEARER', 'PLAIN', 'SCRAM-SHA-256']
const TLS_SETTINGS = {
  'ssl.keystore.key': certificateText('server.pem'),
  'ssl.keystore.certificate.chain': certificateText('server.pem'),
}

const SETTINGS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  // Users log in with unsigned tokens, because hashing 500 passwords takes longer than most floods.
  'sasl.enabled.mechanisms': MECHANISMS.join(),
  'loggerhead.oauthbearer.unsigned.enable': 'true',
  'delegation.token.secret.key': 'a-secret-for-hostile-requests',
  // The members of the large groups send no further heartbeats.
  ...Object.fromEntries(
    ['consumer', 'share', 'streams'].flatMap(type => [
      [`group.${type}.session.timeout.ms`, HOUR_MS],
      [`group.${type}.max.session.timeout.ms`, HOUR_MS],
    ]),
  ),
}

/** Requests that destroy the large state come last. */
const ORDER = [
  /Describe|List|Fetch|Metadata|^Read|^Produce/,
  /^(?!.*Delete|Leave)/,
  /^(?!DeleteTopics|DeleteAcls)/,
  /Acls/,
  /./,
]
const rankOf = (name: string) => ORDER.findIndex(pattern => pattern.test(name))

interface Scene {
  /** Missing for a client that has not authenticated. */
  readonly user?: string
  /** Chooses the forms by their names. */
  readonly wanted: RegExp
  readonly stateSize: number
  readonly nodes?: number
  readonly usesTls?: boolean
}

export const kafkaSuites = [
  suiteOf('kafka', { user: 'allowed', wanted: /./, stateSize: 1_000 }),
  // Rights are checked for the entries of lists, and a refusal repeats their names.
  suiteOf('kafka without rights', {
    user: 'denied',
    wanted: /(has many|long strings in) (?!topology)|everything$/,
    stateSize: 1_000,
  }),
  suiteOf('kafka before authentication', { wanted: /^Sasl|^ApiVersions|everything$/, stateSize: 10 }),
  // What is new here is what brokers forward to each other or replicate, so queries are left out.
  suiteOf('kafka on three nodes with TLS', {
    user: 'allowed',
    wanted: /^(?!\w*(Describe|List|Read|Streams)).*has (many \w+(\.partition\w*)?$|huge)/,
    stateSize: 200,
    nodes: 3,
    usesTls: true,
  }),
]

function suiteOf(name: string, { user, wanted, stateSize, nodes, usesTls = false }: Scene): HostileSuite {
  const protocol = usesTls ? 'SASL_SSL' : 'SASL_PLAINTEXT'
  const settings = { ...SETTINGS, ...(usesTls && TLS_SETTINGS) }
  const ports: number[] = []
  return {
    name,
    ...(nodes && { nodes }),
    async options(index) {
      ports[index] = await freePort()
      return { settings, listeners: [`${protocol}://127.0.0.1:${ports[index]}`] }
    },
    async generate(broker) {
      const clients = await Promise.all(broker.nodes.map(({ port }) => RawClient.connect(port)))
      const topicIds = await createLargeState(clients, stateSize)
      const poolsAfter = (login: Buffer[]) =>
        broker.nodes.map(({ pid }, index) => new ConnectionPool({ port: ports[index]!, pid, usesTls }, login))
      const usual = poolsAfter(user ? loginOf(user) : [])
      const afterHandshake = MECHANISMS.flatMap(mechanism => poolsAfter([handshakeOf(mechanism)]))
      let built: { form: HostileFrames; frames: Buffer[] } | undefined
      let mayHaveBegunLogin = false
      const requestOf = (form: HostileFrames): HostileRequest => {
        const pools = !user && form.name.startsWith('SaslAuthenticate') ? afterHandshake : usual
        let copies = 0
        return {
          name: form.name,
          async prepare() {
            if (built?.form !== form) built = { form, frames: form.build() }
            copies = 0
            // A login that has begun changes what a connection may send next.
            if (mayHaveBegunLogin) for (const pool of pools) pool.closeIdle()
            mayHaveBegunLogin = !user || form.name.startsWith('Sasl')
            await Promise.all([allowEverything(clients[0]!), ...clients.map(sendLargeRequest)])
          },
          whenSent: async () => void (await Promise.all(pools.map(pool => pool.flush()))),
          // The first copy sends all sizes to all nodes, and each further one the next of these.
          send(signal) {
            const all = pools.flatMap(pool => built!.frames.map(frame => () => pool.send(frame, signal)))
            const own = copies++ === 0 ? all : [all[copies % all.length]!]
            return Promise.all(own.map(send => send()))
          },
        }
      }
      return orderedForms(topicIds)
        .filter(form => wanted.test(form.name))
        .map(requestOf)
    },
  }
}

/** The writes fill the broker up to its limits, so the queries for everything are sent again after them. */
function orderedForms(topicIds: readonly string[]): HostileFrames[] {
  const [queries = [], writes = [], ...deletions] = ORDER.map((_, rank) =>
    handlers
      .filter(({ api }) => rankOf(api.name) === rank)
      .flatMap(handler => [...hostileFramesOf(handler, topicIds)]),
  )
  const again = queries
    .filter(({ name }) => name.endsWith('everything'))
    .map(form => ({ ...form, name: `${form.name} after the writes` }))
  return [queries, writes, again, ...deletions].flat()
}

const LARGE_ASSIGNMENT = { memberId: '', assignment: Buffer.alloc(3 << 20) }

/** Less than the time after which clients give up by default. */
const LARGE_REQUEST_MS_MAX = 20_000

/** Throws if what the last flood has left behind, such as unfinished requests, holds up another user. */
async function sendLargeRequest(client: RawClient): Promise<void> {
  const body = { groupId: '', generationId: 1, memberId: '', assignments: [LARGE_ASSIGNMENT] }
  const late = sleep(LARGE_REQUEST_MS_MAX, 'late', { ref: false })
  if ((await Promise.race([client.request(SyncGroup, 3, body), late])) === 'late')
    throw new Error('a large request of another user is not served')
}

function allowEverything(client: RawClient) {
  const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER } = ResourceType
  const creations = [TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER].map(resourceType => ({
    resourceType,
    resourceName: resourceType === CLUSTER ? CLUSTER_NAME : '*',
    principal: 'User:allowed',
    host: '*',
    operation: AclOperation.ALL,
    permissionType: 3,
  }))
  return client.request(CreateAcls, 3, { creations })
}

const HEADER = { correlationId: 0, clientId: 'hostile' }

function handshakeOf(mechanism: string): Buffer {
  return Buffer.concat(encodeRequest(SaslHandshake, 1, HEADER, { mechanism }))
}

function loginOf(user: string): Buffer[] {
  const authBytes = Buffer.from(`n,,\x01auth=Bearer ${unsignedJwt(user)}\x01\x01`)
  return [
    handshakeOf('OAUTHBEARER'),
    Buffer.concat(encodeRequest(SaslAuthenticate, 2, HEADER, { authBytes })),
  ]
}
