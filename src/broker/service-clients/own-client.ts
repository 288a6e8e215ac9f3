/**
 * Creates a Kafka client that sends this broker's own requests, as the internal principal. It needs no
 * listener, login or ACL, so it is only for what the broker's own configuration asks for, never for a user.
 *
 * Every request goes to this broker, which forwards those for the controller. So the client suits
 * administration, but not requests for the leader of a partition.
 */
import type { Connection, Network } from '../../base/network.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { brokerRequestMethod } from '../../cluster/inter-broker-client.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { tunnelAddressOf } from './tunnels.ts'

const SIZE_BYTES = 4

/** The caller closes the client. */
export function ownClientOf({ cluster, clock, random }: BrokerContext, timeoutMs: number): KafkaClient {
  const { nodeId, peers } = cluster
  const address = tunnelAddressOf(nodeId)
  const connect: Network['connect'] = async (_, begin) => {
    let responded = Promise.resolve()
    const respond = async (request: Buffer) => {
      const frame = await peers.call(nodeId, brokerRequestMethod, request.subarray(SIZE_BYTES), { timeoutMs })
      const size = Buffer.alloc(SIZE_BYTES)
      size.writeInt32BE(frame.length)
      events.data(Buffer.concat([size, frame]))
    }
    const nothing = () => {}
    const connection: Connection = {
      ...{ local: address, remote: address, descriptor: undefined, pendingBytes: 0, sendProgress: 0 },
      ...{ pause: nothing, resume: nothing, end: nothing, destroy: nothing },
      // The client sends one whole frame at a time, and expects the responses in order.
      send(parts) {
        const request = Buffer.concat(parts)
        responded = responded.then(() => respond(request)).catch(error => events.close(error))
      },
    }
    const events = begin(connection)
    return connection
  }
  const world = { clock, random, network: { connect } }
  return new KafkaClient({ world, timeoutMs, bootstrap: [address], route: () => address })
}
