/** DescribeServices: returns the other ports of a broker, and the authorities that clients must trust. */
import { api, arrayOf, type DecodedResponseOf, int16, int32, OWN_API_KEYS, string } from '../schema.ts'

const endpoints = arrayOf({ scheme: string, host: string, port: int32 })

export const DescribeServices = api(OWN_API_KEYS + 7, 'DescribeServices', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16.default(0),
    nodeId: int32,
    /** A random text that names this run of this broker. Its ports return it at `IDENTITY_PATH`. */
    instanceId: string,
    ports: arrayOf({
      /** Such as `kv`, `schemas` or `http`. */
      name: string,
      /** Where the port listens. Empty if it is not served. A host may be a wildcard, or empty. */
      listeners: endpoints,
      /** The addresses that its settings tell clients instead. */
      advertised: endpoints,
    }),
    /** The cluster's own certificate authorities, as PEM. The first one signs. */
    authorities: arrayOf({ role: string, chain: string }),
  },
})

export type BrokerServices = DecodedResponseOf<typeof DescribeServices>

/** The path at which an HTTP port returns a `BrokerIdentity` as JSON, without a login. */
export const IDENTITY_PATH = '/.well-known/loggerhead'

export type BrokerIdentity = Pick<BrokerServices, 'nodeId' | 'instanceId'>
