/** Renews a lease for as long as the command runs. */
import { pause } from '../../base/clock.ts'
import type { DecodedMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { LeaseKeepAliveResponse } from '../../services/etcd/grpc/lease-service.ts'
import { type EtcdClient, procedures } from './etcd-client.ts'
import type { KvSession } from './kv-session.ts'

/** Yields the answer to each renewal. Ends when the lease has ended. */
export async function* keepLease(
  { clock }: KvSession,
  client: EtcdClient,
  id: bigint,
): AsyncGenerator<DecodedMessage<typeof LeaseKeepAliveResponse>> {
  const conversation = client.converse(procedures.keepLeaseAlive)
  try {
    conversation.send({ id })
    for await (const answer of conversation.responses) {
      if (answer.ttl <= 0) return
      yield answer
      await pause(clock, (answer.ttl * 1000) / 3)
      conversation.send({ id })
    }
  } finally {
    conversation.cancel()
  }
}
