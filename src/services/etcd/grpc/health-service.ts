/** gRPC's own service `Health`, by which load balancers and Kubernetes ask whether a server works. */

import { onAbort } from '../../../base/connection-fault.ts'
import { KvError } from '../../../kv/errors.ts'
import { int64, string } from '../../../protocol/protobuf/protobuf-message.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, serverStreaming, unary } from './method.ts'

const ServingStatus = { UNKNOWN: 0, SERVING: 1, NOT_SERVING: 2, SERVICE_UNKNOWN: 3 } as const
const HealthCheckRequest = { service: string(1) }
const HealthCheckResponse = { status: int64(1, { values: ServingStatus }) }

/** The name of the whole server. As in etcd, no service has its own status. */
const WHOLE_SERVER = ''

export function healthMethods({ readiness }: Pick<KvServingNode, 'readiness'>): EtcdMethods {
  const statusNow = () => (readiness.reason === undefined ? ServingStatus.SERVING : ServingStatus.NOT_SERVING)
  return {
    Check: unary(HealthCheckRequest, HealthCheckResponse, async ({ service }) => {
      if (service !== WHOLE_SERVER) throw new KvError('UNKNOWN_SERVICE')
      return { status: statusNow() }
    }),
    Watch: serverStreaming(HealthCheckRequest, HealthCheckResponse, async ({ service }, { send, signal }) => {
      const ended = new Promise<void>(resolve => onAbort(signal, resolve))
      const status = service === WHOLE_SERVER ? statusNow() : ServingStatus.SERVICE_UNKNOWN
      await send({ status })
      if (status === ServingStatus.NOT_SERVING) {
        await Promise.race([readiness.whenReady, ended])
        if (!signal.aborted) await send({ status: ServingStatus.SERVING })
      }
      await ended
    }),
  }
}
