/** Brokers with the event bus in virtual time, and clients of its port. */
import { ConsoleScene, type SceneOptions } from './console-scene.ts'
import { basicLogin } from './console-users.ts'
import type { SentHeaders } from './port-client.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'

export const BUS_PORT = 8082

/** A client of one broker's bus. A request looks like `POST /events/v1/topics/orders`. */
export class BusClient {
  readonly #cluster: SimulatedCluster
  readonly #nodeId: number
  readonly #headers: SentHeaders

  constructor(cluster: SimulatedCluster, nodeId: number, headers: SentHeaders = {}) {
    this.#cluster = cluster
    this.#nodeId = nodeId
    this.#headers = headers
  }

  /** Sends a request, and leaves its response unread. A body that is no text or buffer is sent as JSON. */
  async open(request: string, body: unknown = '', headers: SentHeaders = {}) {
    const isRaw = typeof body === 'string' || Buffer.isBuffer(body)
    const all = { ...(!isRaw && { 'content-type': 'application/json' }), ...this.#headers, ...headers }
    const exchange = await this.#cluster.portOf(this.#nodeId, BUS_PORT).open(request, all)
    void exchange.write(Buffer.from(isRaw ? body : JSON.stringify(body)), true)
    return exchange
  }

  /** Returns the whole response, whatever its status. `json` has its parsed body, if that is JSON. */
  async fetch(request: string, body?: unknown, headers?: SentHeaders) {
    const response = await (await this.open(request, body, headers)).whole()
    const text = String(response.body)
    return {
      ...response,
      text,
      get json() {
        return JSON.parse(text)
      },
    }
  }
}

/** The scene itself calls broker 1, as `admin` if there are users. */
export class BusScene extends BusClient {
  readonly cluster: SimulatedCluster
  /** Has the helpers for topics and rights, and calls the console. */
  readonly console: ConsoleScene
  readonly #login: SentHeaders

  constructor(console: ConsoleScene, login: SentHeaders) {
    super(console.cluster, 1, login)
    this.cluster = console.cluster
    this.console = console
    this.#login = login
  }

  static play(story: (scene: BusScene) => Promise<void>, options: SceneOptions = {}): Promise<void> {
    const { settings: given = {}, users } = options
    const settings = (nodeId: number) => ({
      'loggerhead.events.listeners': `http://broker-${nodeId}:${BUS_PORT}`,
      ...(typeof given === 'function' ? given(nodeId) : given),
    })
    const login: SentHeaders = users ? { authorization: basicLogin('admin') } : {}
    return ConsoleScene.play(console => story(new BusScene(console, login)), { ...options, settings })
  }

  /** Returns a client who logs in as a user. */
  as(user: string, nodeId = 1): BusClient {
    return new BusClient(this.cluster, nodeId, { authorization: basicLogin(user) })
  }

  /** Returns a client of another broker. */
  on(nodeId: number): BusClient {
    return new BusClient(this.cluster, nodeId, this.#login)
  }
}
