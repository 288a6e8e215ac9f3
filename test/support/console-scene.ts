/** Brokers with the console in virtual time, and callers of its API, with the types of its routes. */
import type { InferInput } from 'valibot'
import { loadWork } from '../../src/client/records/tasks.ts'
import type { Failure } from '../../src/services/api/failure.ts'
import type { ROUTES } from '../../src/services/console/routes.ts'
import { AUTHORIZER, basicLogin, grant, passwordsOf, type Users } from './console-users.ts'
import type { PortClient, SentHeaders } from './port-client.ts'
import { type ClusterShape, SimulatedCluster } from './simulated-cluster.ts'

// Virtual time would pass while a module loads.
await loadWork()

export const CONSOLE_PORT = 9644

type Routes = typeof ROUTES
type Name = keyof Routes
type Input<Of extends Name> = InferInput<Routes[Of]['input']>
type Served<Of extends Name> = Awaited<ReturnType<Routes[Of]['serve']>>
type Output<Of extends Name> = Served<Of> extends AsyncIterable<infer Event> ? Event : Served<Of>

export interface SceneOptions extends Pick<ClusterShape, 'services' | 'logger'> {
  /** Default: 1. */
  brokers?: number
  /** With users, the console demands a login, and the brokers check ACLs. */
  users?: Users
  /** Further settings of all brokers, or a function that returns those of one. */
  settings?: object | ((nodeId: number) => object)
}

/** Calls the API of one broker. If a route refuses, the error has `status`, `error` and `message`. */
export class Caller {
  readonly #port: PortClient
  readonly #headers: SentHeaders

  constructor(port: PortClient, headers: SentHeaders = {}) {
    this.#port = port
    this.#headers = { 'content-type': 'application/json', ...headers }
  }

  /** Returns the output of a route. */
  async call<Of extends Name>(name: Of, input: Input<Of>): Promise<Output<Of>> {
    const { status, body } = await this.fetch(name, input)
    const output = JSON.parse(String(body))
    if (status !== 200) throw errorOf({ status, ...output })
    return output
  }

  /** Yields the events of a stream. Leaving the loop ends the request. */
  async *stream<Of extends Name>(name: Of, input: Input<Of>): AsyncGenerator<Output<Of>, void> {
    const exchange = await this.open(name, input)
    const decoder = new TextDecoder()
    let rest = ''
    try {
      for await (const bytes of exchange.body()) {
        const lines = (rest + decoder.decode(bytes, { stream: true })).split('\n')
        rest = lines.pop()!
        for (const event of lines.map(line => JSON.parse(line))) {
          const status = Number(exchange.headers[':status'])
          if (status !== 200) throw errorOf({ status, ...event })
          if (event.failure && Object.keys(event).length === 1) throw errorOf(event.failure)
          yield event
        }
      }
      if (rest !== '') throw errorOf({ status: Number(exchange.headers[':status']), ...JSON.parse(rest) })
    } finally {
      exchange.cancel()
    }
  }

  /** Returns the whole response, whatever its status. This is for downloads, and for wrong inputs. */
  async fetch(name: string, input: object = {}) {
    return (await this.open(name, input)).whole()
  }

  /** Sends a request, and leaves its response unread. */
  async open(name: string, input: object) {
    const [method, path] = name.split(' ')
    const fields = Object.entries(method === 'GET' ? input : {}).flatMap(([field, value]) =>
      [value ?? []].flat().map((item): [string, string] => [field, String(item)]),
    )
    const query = fields.length > 0 ? `?${new URLSearchParams(fields)}` : ''
    const exchange = await this.#port.open(`${method} /api/v1${path}${query}`, this.#headers)
    void exchange.write(Buffer.from(method === 'GET' ? '' : JSON.stringify(input)), true)
    return exchange
  }
}

function errorOf(failure: Failure & { status: number }): Error {
  return Object.assign(new Error(failure.message), failure)
}

/** The scene itself calls broker 1, as `admin` if there are users. */
export class ConsoleScene extends Caller {
  /** Its `client` has all rights. */
  readonly cluster: SimulatedCluster
  readonly #login: SentHeaders

  constructor(cluster: SimulatedCluster, login: SentHeaders) {
    super(cluster.portOf(1, CONSOLE_PORT), login)
    this.cluster = cluster
    this.#login = login
  }

  static play(story: (scene: ConsoleScene) => Promise<void>, options: SceneOptions = {}): Promise<void> {
    const { brokers = 1, users, settings = {} } = options
    const settingsOf = (nodeId: number) => ({
      'loggerhead.http.host': `broker-${nodeId}`,
      'loggerhead.http.port': CONSOLE_PORT,
      ...(users && securityOf(`broker-${nodeId}`, users)),
      ...(typeof settings === 'function' ? settings(nodeId) : settings),
    })
    return SimulatedCluster.playOn({ ...options, brokers, settings: settingsOf }, async cluster => {
      const scene = new ConsoleScene(cluster, users ? { authorization: basicLogin('admin') } : {})
      if (users) await scene.grant(users)
      await story(scene)
    })
  }

  /** Returns a caller who logs in as a user. */
  as(user: string, nodeId = 1): Caller {
    return this.sending({ authorization: basicLogin(user) }, nodeId)
  }

  /** Returns a caller of another broker. */
  on(nodeId: number): Caller {
    return this.sending(this.#login, nodeId)
  }

  /** Returns a caller who sends these headers, and no other login. */
  sending(headers: SentHeaders, nodeId = 1): Caller {
    return new Caller(this.cluster.portOf(nodeId, CONSOLE_PORT), headers)
  }

  /** Adds rights, and waits until all brokers know them. */
  async grant(users: Users): Promise<void> {
    await grant(this.cluster.client, users)
    await this.cluster.pause(200)
  }

  /** Creates a topic with replicas on the first three brokers, and waits until all brokers know it. */
  async createTopic(name: string, partitions = 1): Promise<void> {
    const ids = this.cluster.nodes.slice(0, 3)
    const assignments = Array.from({ length: partitions }, (_, partition) =>
      ids.map((_, index) => ids[(partition + index) % ids.length]!),
    )
    const { errorCode, errorMessage } = await this.cluster.createTopic(name, assignments)
    if (errorCode !== 0) throw new Error(`${name} was not created: ${errorMessage}`)
    await this.cluster.pause(200)
  }

  /** Writes one record without a key for each value. */
  produce(topic: string, values: readonly (string | Buffer)[], partition = 0): Promise<void> {
    return this.cluster.produce(topic, values, partition)
  }
}

/** The listener without logins is that of the cluster's `client`. The console follows the stricter one. */
function securityOf(host: string, users: Users): object {
  return {
    ...AUTHORIZER,
    listeners: `PLAINTEXT://${host}:9092,SASL_PLAINTEXT://${host}:9094,CONTROLLER://${host}:9093`,
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'loggerhead.users': JSON.stringify(passwordsOf(users)),
    'super.users': 'User:admin;User:ANONYMOUS',
  }
}
