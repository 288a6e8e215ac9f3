/**
 * ApiVersions: returns the APIs that the broker serves, and their versions. They are derived from the list of
 * handlers.
 *
 * From v3, the request contains the name and version of the client's software (KIP-511). The response always
 * has the old header format, because the client might not know the new format yet. If the broker does not
 * support the version of the request, it returns UNSUPPORTED_VERSION in the format of version 0 (see
 * `dispatch`).
 *
 * From v5, a client may name the cluster and the node that it expects. If its metadata is out of date and the
 * address now belongs to another broker, it learns so before it sends anything else (KIP-1242).
 *
 * A client that asks for Loggerhead's own APIs is not one of Kafka's, so `loggerhead.kafka.version` no longer
 * limits its connection.
 */
import { ErrorCode, truncateName } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { handler, type KafkaHandler } from '../dispatch/handler.ts'
import { describeFeatures } from '../requests/features.ts'

export const apiVersions: KafkaHandler = handler(ApiVersions, {
  versions: [0, 5],
  kind: 'dialog',
  notes:
    'A request with an unknown version gets a version 0 response with UNSUPPORTED_VERSION (35). A ' +
    'client that expects a different cluster or node gets REBOOTSTRAP_REQUIRED (129).',
  handle(request, { version, broker, session }) {
    const isNamed = NAME.test(request.clientSoftwareName) && NAME.test(request.clientSoftwareVersion)
    if (version >= 3 && !isNamed) return { errorCode: ErrorCode.INVALID_REQUEST, apiKeys: [] }
    const { clusterId, nodeId } = request
    if ((clusterId === null) !== (nodeId === NO_NODE))
      return { errorCode: ErrorCode.INVALID_REQUEST, apiKeys: [] }
    if (clusterId !== null && (clusterId !== broker.cluster.clusterId || nodeId !== broker.cluster.nodeId))
      return { errorCode: ErrorCode.REBOOTSTRAP_REQUIRED, apiKeys: [] }
    if (version >= 3) {
      session.software = {
        name: truncateName(request.clientSoftwareName),
        version: truncateName(request.clientSoftwareVersion),
      }
    }
    if (request.includeOwnApis) session.release = undefined
    return {
      errorCode: ErrorCode.NONE,
      apiKeys: broker.apis(request.includeOwnApis, session.release),
      ...describeFeatures(broker.cluster, session.release),
    }
  },
})

const NO_NODE = -1

/** The pattern for names and versions of client software, as in Kafka. */
const NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/
