/**
 * ApiVersions: returns the APIs and versions that a broker supports. This is usually the first request on a
 * connection.
 *
 * Changes by version:
 *
 * - v3: the request contains the name and version of the client's software, and the response contains
 *   features
 * - v4: the minimum version of a feature may be 0
 * - v5: the request names the cluster and the node that the client expects at this address (KIP-1242)
 *
 * If the broker does not support the version of the request, it sends a v0 response with the error
 * UNSUPPORTED_VERSION. The header of the response has version 0 in all versions.
 */
import { api, arrayOf, bool, int16, int32, int64, OWN_TAGS, type ResponseOf, string } from '../schema.ts'

export const ApiVersions = api(18, 'ApiVersions', {
  versions: [0, 5],
  flexibleSince: 3,
  request: {
    clientSoftwareName: string.since(3).default(''),
    clientSoftwareVersion: string.since(3).default(''),
    clusterId: string.since(5).nullable().default(null),
    nodeId: int32.since(5).default(-1),
    /** Our own: whether the response also lists the APIs that only Loggerhead has. */
    includeOwnApis: bool.since(3).tagged(OWN_TAGS),
  },
  response: {
    errorCode: int16,
    apiKeys: arrayOf({ apiKey: int16, minVersion: int16, maxVersion: int16 }),
    throttleTimeMs: int32.since(1).default(0),
    supportedFeatures: arrayOf({ name: string, minVersion: int16, maxVersion: int16 }).since(3).tagged(0),
    finalizedFeaturesEpoch: int64.since(3).tagged(1).default(-1),
    finalizedFeatures: arrayOf({ name: string, maxVersionLevel: int16, minVersionLevel: int16 })
      .since(3)
      .tagged(2),
    zkMigrationReady: bool.since(3).tagged(3),
  },
})

export type ApiVersion = ResponseOf<typeof ApiVersions>['apiKeys'][number]
