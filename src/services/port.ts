/**
 * Describes a port on which a service is served. A description is plain data,
 * so the broker can listen without loading the service. `server/port` does everything else: it binds the
 * addresses, and has TLS, the limits of connections and the checks of `Host` and `Origin`.
 */
import type { HttpHandler, HttpRequest } from '../base/http/http.ts'
import type { RpcLimits, RpcMethods } from '../base/rpc.ts'
import type { Config } from '../settings/load.ts'
import { type Endpoint, parseEndpoint } from './endpoints.ts'
import type { TcpHandler } from './tcp-client.ts'

/** The header that marks each request to a sink. Every port refuses it, so a broker never calls a broker. */
export const WEBHOOK_HEADER = 'loggerhead-webhook'

/**
 * @example
 * { name: 'schemas', title: 'the schema registry', setting: 'loggerhead.schemas.listeners' }
 */
export interface PortDescription {
  /** The NAME in `loggerhead.NAME.*`, `listener.name.NAME.ssl.*`, `loggerhead_NAME_*` and `NAME-open`. */
  readonly name: string
  /** The service, as the subject of a sentence: `the key-value store`. */
  readonly title: string
  /** The setting that has the endpoints. If the user has not chosen its value, a port in use is no error. */
  readonly setting: string
  /** The protocol without TLS, if it is not HTTP. */
  readonly scheme?: 'nbd' | 'nfs'
  /** The setting with the endpoints under which clients find the port, if those are other ones. */
  readonly advertisedSetting?: string
  /** The setting with the origins of the web pages that may use the port. Without it, none may. */
  readonly originsSetting?: string
  /** Whether the service gets the requests of other web sites, and checks them itself. */
  readonly checksOrigins?: boolean
  /** Whether `Host` may also be below a name of the broker, as `photos.s3.example.com` is. */
  readonly hasSubdomains?: boolean
  /** The setting with the number of endless responses. The port takes as many connections more. */
  readonly streamsSetting?: string
  /** The distance between the ports of the brokers on one machine. The default is 1. */
  readonly localStep?: number
  /** The name, in lower case, under which brokers tell each other their endpoints; see `Membership`. */
  readonly registeredAs?: string
  /** The words in the line that announces the broker: "ready on …, `contents` on http://…". */
  readonly contents?: string
  /** The field of that line which has the addresses. The default is `name`. */
  readonly readyField?: string
  /** The clients, for the advice to switch the port off "to serve no clients". */
  readonly clients?: string
  /** The end of the notice that the port "is open to every client that can reach it, unless …". */
  readonly protection?: string
  /** Whether the broker's metrics are served at `/metrics`, because clients expect them there. */
  readonly servesMetrics?: boolean
  /** The paths on the port for health and metrics that this service answers, for the same reason. */
  readonly healthPaths?: RegExp
  /** The paths at which clients show that they are alive. Like probes, they overtake other requests. */
  readonly heartbeatPaths?: RegExp
  /** The body of status 503 if the service cannot be opened, for clients that parse their own errors. */
  readonly unavailable?: { readonly contentType: string; readonly body: string }
}

/** A port with the values of its settings. */
export interface Port extends PortDescription {
  /** Where to listen. Without any, the service is not served. */
  readonly endpoints: readonly Endpoint[]
  /** Further addresses under which clients find the port. Their names are allowed in `Host`. */
  readonly advertised?: readonly Endpoint[]
}

export function portOf(description: PortDescription, config: Config): Port {
  const read = (name: string | undefined) =>
    name === undefined ? [] : (config.anyValue(name) as readonly string[]).map(parseEndpoint)
  return {
    ...description,
    // A node that is only a controller has no partitions, and so no data of any service.
    endpoints: config.listeners.length > 0 ? read(description.setting) : [],
    advertised: read(description.advertisedSetting),
  }
}

/** Returns the port of a further broker on the same machine. The first broker has the number 1. */
export function localPortOf(first: number, broker: number, { localStep = 1 }: PortDescription): number {
  return first === 0 ? 0 : first + (broker - 1) * localStep
}

/** Returns whether a browser has sent a request for the page of another site. */
export function isOfOtherSite(header: HttpRequest['header'], host: string): boolean {
  const [site, origin] = [header('sec-fetch-site'), header('origin')]
  // Another port of this machine is the `same-site`. With `none`, the user has typed the address.
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && URL.parse(origin)?.host !== host
}

/** The code that answers the clients of a port. It is loaded when the first of them needs it. */
export interface PortHandlers {
  /** Answers the requests that do not use gRPC, with HTTP/1.1 or HTTP/2. */
  readonly http: HttpHandler
  /** Serves the connections of a port whose endpoints are not those of HTTP. */
  readonly tcp?: TcpHandler | undefined
  readonly grpc?: RpcMethods | undefined
  /** Returns whether clients must log in. Then they may use any name in `Host`. The default is false. */
  readonly needsLogin?: () => boolean | Promise<boolean>
  /**
   * The limits for clients with HTTP/2 that differ from `DEFAULT_RPC_LIMITS` and `connections.max.idle.ms`.
   */
  readonly limits?: Partial<RpcLimits> | undefined
}
