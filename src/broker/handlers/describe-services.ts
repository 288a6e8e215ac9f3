/** DescribeServices: returns the other ports of this broker, so that commands need only one address. */
import { DescribeServices } from '../../protocol/messages/describe-services.ts'
import { handler } from '../dispatch/handler.ts'

export const describeServices = handler(DescribeServices, {
  versions: [0, 0],
  kind: 'query',
  notes: '`loggerhead kv`, `schema` and the other service commands',
  handle: (_, { broker }) => ({
    nodeId: broker.cluster.nodeId,
    ...(broker.describePorts?.() ?? { instanceId: '', ports: [] }),
    authorities: broker.certificates.renewer?.authorities() ?? [],
  }),
})
