/** Three or more brokers with the schema registry in virtual time, and what tests do with them. */
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { type BatchOptions, buildBatch } from '../../src/protocol/record.ts'
import type { RecordInput } from '../../src/protocol/record-writer.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

const PORT = 8081

/**
 * Returns the text of an Avro record with fields of the type string. A name that ends with `?` has a default.
 */
export function recordWith(...names: string[]): string {
  const fields = names.map(name => ({
    name: name.replace('?', ''),
    type: 'string',
    ...(name.endsWith('?') && { default: '' }),
  }))
  return JSON.stringify({ type: 'record', name: 'Order', fields })
}

export class RegistryScene {
  readonly cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** Plays a story. `settings` returns further settings of the broker on a host. */
  static play(
    story: (scene: RegistryScene) => Promise<void>,
    settings: (host: string) => object = () => ({}),
    brokers = 3,
  ): Promise<void> {
    const settingsOf = (nodeId: number) => ({
      'loggerhead.schemas.listeners': `http://broker-${nodeId}:${PORT}`,
      ...settings(`broker-${nodeId}`),
    })
    return SimulatedCluster.playOn({ brokers, settings: settingsOf }, cluster =>
      story(new RegistryScene(cluster)),
    )
  }

  get leader(): number {
    return this.cluster.nodes
      .map(nodeId => this.cluster.leadersOf('_schemas', nodeId)[0]!)
      .find(nodeId => nodeId > 0)!
  }

  /** Sends a request such as `GET /subjects` to a broker, and returns the JSON of the response. */
  async call(nodeId: number, line: string, body?: object, headers = {}) {
    const response = await this.cluster
      .portOf(nodeId, PORT)
      .fetch(line, body && JSON.stringify(body), headers)
    return response.body.length > 0 ? JSON.parse(String(response.body)) : response.status
  }

  /** Registers a schema. A text alone is one of Avro. */
  register(nodeId: number, subject: string, schema: string | object, headers = {}) {
    return this.call(
      nodeId,
      `POST /subjects/${subject}/versions`,
      typeof schema === 'string' ? { schema } : schema,
      headers,
    )
  }

  async deleteForGood(nodeId: number, subject: string): Promise<void> {
    for (const query of ['', '?permanent=true'])
      await this.call(nodeId, `DELETE /subjects/${subject}${query}`)
  }

  async configure(topic: string, settings: Record<string, string>) {
    const changes = Object.entries(settings).map(
      ([name, value]) => ({ operation: 'set', name, value }) as const,
    )
    return alterConfigs(this.cluster.client, { type: 'topic', name: topic }, changes)
  }

  /** Sends one batch to the first partition of a topic, and returns the response for it. */
  async produce(nodeId: number, topic: string, records: readonly RecordInput[], options?: BatchOptions) {
    const { topicId } = this.cluster.brokers.get(nodeId)!.context.cluster.metadata.findTopic(topic)!
    const topicData = [
      { name: topic, topicId, partitionData: [{ index: 0, records: buildBatch(records, options) }] },
    ]
    const { responses } = await this.cluster.ask(nodeId, Produce, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 30_000,
      topicData,
    })
    return responses[0]!.partitionResponses[0]!
  }

  /** Returns the value of a metric of a broker, by its name with its labels. */
  async metric(nodeId: number, series: string): Promise<number> {
    const text = await this.cluster.brokers.get(nodeId)!.metrics()
    return Number(
      text
        .split('\n')
        .find(line => line.startsWith(`${series} `))
        ?.slice(series.length),
    )
  }
}
