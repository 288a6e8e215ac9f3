/**
 * The suites for Kafka's port. The same requests come from a user whom the ACLs allow everything, from one
 * without any right, and from a client that has not authenticated. None of them reads a long response.
 */

import { freePort } from '../../../compat-tests/support/process.ts'
import { handlers } from '../../../src/broker/handlers/index.ts'
import { encodeRequest } from '../../../src/protocol/header.ts'
import { CreateAcls } from '../../../src/protocol/messages/create-acls.ts'
import { SaslAuthenticate } from '../../../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../../src/protocol/messages/sasl-handshake.ts'
import { CLUSTER_NAME, Operation, ResourceType } from '../../../src/security/acl.ts'
import { RawClient } from '../../support/raw-client.ts'
import type { HostileRequest, HostileSuite } from '../suite.ts'
import { ConnectionPool } from './connection-pool.ts'
import { createLargeState } from './large-state.ts'
import { type HostileFrames, hostileFramesOf } from './variations.ts'

const PASSWORD = 'hostile-password'
const HOUR_MS = '3600000'

const SETTINGS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.sasl_plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required user_allowed="${PASSWORD}" user_denied="${PASSWORD}";`,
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

export const kafkaSuites = [
  suiteOf('kafka', 'allowed', /./),
  // A refusal walks a request's lists and repeats its names. The other forms end before it, or are not read.
  suiteOf('kafka without rights', 'denied', /^(?!.*(degenerate|huge| topology))/),
  suiteOf('kafka before authentication', undefined, /^Sasl|^ApiVersions|everything$/),
]

function suiteOf(name: string, user: string | undefined, wanted: RegExp): HostileSuite {
  let port = 0
  return {
    name,
    async options() {
      port = await freePort()
      return { settings: SETTINGS, listeners: [`SASL_PLAINTEXT://127.0.0.1:${port}`] }
    },
    async generate(broker) {
      const client = await RawClient.connect(broker.port)
      const topicIds = await createLargeState(client, user ? 1_000 : 10)
      let built: { form: HostileFrames; frames: Buffer[] } | undefined
      let mayHaveBegunLogin = false
      const login = loginOf(user ?? '')
      const poolAfter = (steps: number) => new ConnectionPool(port, broker.pid, login.slice(0, steps))
      const [usual, afterHandshake] = [poolAfter(user ? 2 : 0), poolAfter(1)]
      const requestOf = (form: HostileFrames): HostileRequest => {
        const pool = !user && form.name.startsWith('SaslAuthenticate') ? afterHandshake : usual
        let copies = 0
        return {
          name: form.name,
          async prepare() {
            if (built?.form !== form) built = { form, frames: form.build() }
            copies = 0
            // A login that has begun changes what a connection may send next.
            if (mayHaveBegunLogin) pool.closeIdle()
            mayHaveBegunLogin = !user || form.name.startsWith('Sasl')
            await allowEverything(client)
          },
          whenSent: () => pool.flush(),
          // The first copy sends all sizes, and each further one the next size.
          send(signal) {
            const { frames } = built!
            const own = copies++ === 0 ? frames : [frames[copies % frames.length]!]
            return Promise.all(own.map(frame => pool.send(frame, signal)))
          },
        }
      }
      return handlers
        .toSorted((a, b) => rankOf(a.api.name) - rankOf(b.api.name))
        .flatMap(handler => [...hostileFramesOf(handler, topicIds)])
        .filter(form => wanted.test(form.name))
        .map(requestOf)
    },
  }
}

function allowEverything(client: RawClient) {
  const { TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER } = ResourceType
  const creations = [TOPIC, GROUP, TRANSACTIONAL_ID, CLUSTER].map(resourceType => ({
    resourceType,
    resourceName: resourceType === CLUSTER ? CLUSTER_NAME : '*',
    principal: 'User:allowed',
    host: '*',
    operation: Operation.ALL,
    permissionType: 3,
  }))
  return client.request(CreateAcls, 3, { creations })
}

function loginOf(user: string): Buffer[] {
  const header = { correlationId: 0, clientId: 'hostile' }
  return [
    encodeRequest(SaslHandshake, 1, header, { mechanism: 'PLAIN' }),
    encodeRequest(SaslAuthenticate, 2, header, { authBytes: Buffer.from(`\0${user}\0${PASSWORD}`) }),
  ].map(parts => Buffer.concat(parts))
}
