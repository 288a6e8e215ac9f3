/**
 * The suites for Kafka's port. The same requests come from a user whom the ACLs allow everything, from one
 * without any right, and from a client that has not authenticated. None of them reads its responses.
 */
import { connect } from 'node:net'
import { freePort } from '../../../compat-tests/support/process.ts'
import { handlers } from '../../../src/broker/handlers/index.ts'
import { encodeRequest } from '../../../src/protocol/header.ts'
import { CreateAcls } from '../../../src/protocol/messages/create-acls.ts'
import { SaslAuthenticate } from '../../../src/protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../../src/protocol/messages/sasl-handshake.ts'
import { CLUSTER_NAME, Operation, ResourceType } from '../../../src/security/acl.ts'
import { RawClient } from '../../support/raw-client.ts'
import type { HostileRequest, HostileSuite } from '../suite.ts'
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
  suiteOf('kafka without rights', 'denied', /./),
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
      const requestOf = (form: HostileFrames): HostileRequest => {
        const login = loginOf(user ?? '').slice(
          0,
          user ? 2 : form.name.startsWith('SaslAuthenticate') ? 1 : 0,
        )
        let copies = 0
        let barrier: Barrier
        return {
          name: form.name,
          async prepare() {
            if (built?.form !== form) built = { form, frames: form.build() }
            copies = 0
            barrier = new Barrier(broker.pid)
            await allowEverything(client)
          },
          whenSent: () => barrier.opened.promise,
          // The first copy sends all sizes, and each further one the next size.
          send(signal) {
            const { frames } = built!
            const own = copies++ === 0 ? frames : [frames[copies % frames.length]!]
            return Promise.all(own.map(frame => sendInTurn(port, [...login, frame], barrier, signal)))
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

/** Sends each frame after the response to the one before. Resolves when the last response begins. */
function sendInTurn(port: number, frames: Buffer[], barrier: Barrier, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    // A reset leaves no port in TIME_WAIT, of which a long run would need too many.
    signal.addEventListener('abort', () => socket.destroyed || socket.resetAndDestroy())
    socket.on('error', () => {})
    socket.on('close', () => (frames.length > 0 ? reject(new Error('the login has failed')) : resolve()))
    const whenAllAreReady = barrier.join()
    const sendNext = () => {
      const frame = frames.shift()
      if (frames.length > 0) socket.write(frame!)
      else if (frame) whenAllAreReady(() => socket.write(frame))
      else resolve(void socket.pause())
    }
    socket.on('connect', sendNext).on('data', sendNext)
  })
}

/**
 * Stops the broker while all clients write, so that it finds their requests in one turn of its event loop.
 */
class Barrier {
  readonly opened = Promise.withResolvers<void>()
  readonly #pid: number
  readonly #writes: (() => void)[] = []
  #clients = 0

  constructor(pid: number) {
    this.#pid = pid
  }

  join(): (write: () => void) => void {
    this.#clients++
    return write => {
      if (this.#writes.push(write) < this.#clients) return
      process.kill(this.#pid, 'SIGSTOP')
      for (const ready of this.#writes) ready()
      process.kill(this.#pid, 'SIGCONT')
      this.opened.resolve()
    }
  }
}
