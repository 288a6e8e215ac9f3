/** Brokers in virtual time with the topic `orders`, a sink, and the subscription `billing`. */
import type { SpecInput, Status } from '../../src/services/bus/push/schemas.ts'
import { type BusClient, BusScene } from './bus-scene.ts'
import type { SceneOptions } from './console-scene.ts'
import { MemorySink, type ReceivedRequest, type SinkAction } from './memory-sink.ts'

export const SUBSCRIPTIONS = '/events/v1/subscriptions'
export const BILLING = `${SUBSCRIPTIONS}/billing`

export class PushScene {
  readonly bus: BusScene
  readonly cluster: BusScene['cluster']
  readonly sink: MemorySink
  /** The bodies that the sink has accepted. */
  readonly accepted: string[] = []
  /** The caller of all requests. */
  caller: BusClient
  /** Chooses the sink's reaction by the body of a request. */
  respond: (body: string) => SinkAction = () => 200

  private constructor(bus: BusScene, sink: MemorySink) {
    this.bus = bus
    this.caller = bus
    this.cluster = bus.cluster
    this.sink = sink
    sink.respond = ({ body }: ReceivedRequest) => {
      const action = this.respond(String(body))
      if (action === 200) this.accepted.push(String(body))
      return action
    }
  }

  static play(story: (scene: PushScene) => Promise<void>, options: SceneOptions = {}): Promise<void> {
    return BusScene.play(async bus => {
      const { simulation, client } = bus.cluster
      await bus.console.createTopic('orders', 2)
      await story(new PushScene(bus, await MemorySink.listen(simulation.network, client.clock)))
    }, options)
  }

  /** The bodies of all requests. */
  get bodies(): string[] {
    return this.sink.requests.map(({ body }) => String(body))
  }

  /** Sends a PUT. By default, a request has only the value of its record. */
  put(fields: Partial<SpecInput> = {}, name = 'billing') {
    const spec = { topics: ['orders'], sink: this.sink.url, format: 'raw', ...fields }
    return this.caller.fetch(`PUT ${SUBSCRIPTIONS}/${name}`, spec)
  }

  post(action: string, body?: object) {
    return this.caller.fetch(`POST ${BILLING}/${action}`, body)
  }

  async status(): Promise<Status> {
    return (await this.caller.fetch(`GET ${BILLING}`)).json.status
  }

  /** Writes a record for each word, and lets time pass. */
  async publish(words: string, { partition = 0, thenMs = 100 } = {}): Promise<void> {
    await this.bus.console.produce('orders', words.split(' '), partition)
    await this.cluster.pause(thenMs)
  }
}
