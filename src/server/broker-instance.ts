/**
 * Lets a client check that an HTTP port belongs to the broker that it has reached by Kafka's protocol. Behind
 * a port mapping or a tunnel, `localhost:2379` may be another cluster. The cluster id cannot show that,
 * because compose files and restored copies share theirs. So each run of a broker has a random id.
 *
 * The id is no secret. It prevents mistakes, and only TLS prevents attacks.
 */
import { type HttpHandler, type HttpResponse, pathOf } from '../base/http/http.ts'
import type { Random } from '../base/random.ts'
import { type BrokerIdentity, IDENTITY_PATH } from '../protocol/messages/describe-services.ts'
import { jsonResponse } from '../services/router.ts'

const ID_BYTES = 16

export class BrokerInstance {
  readonly #nodeId: number
  readonly #random: Random
  #id: string | undefined

  constructor(nodeId: number, random: Random) {
    this.#nodeId = nodeId
    this.#random = random
  }

  get id(): string {
    this.#id ??= this.#random.bytes(ID_BYTES).toString('hex')
    return this.#id
  }

  /** Returns a handler that answers at `IDENTITY_PATH`, and passes all other requests on. */
  identifying(handler: HttpHandler): HttpHandler {
    return request =>
      request.method === 'GET' && pathOf(request.url) === IDENTITY_PATH ? this.#respond() : handler(request)
  }

  async #respond(): Promise<HttpResponse> {
    const identity: BrokerIdentity = { nodeId: this.#nodeId, instanceId: this.id }
    return jsonResponse(200, identity, { 'cache-control': 'no-store' })
  }
}
