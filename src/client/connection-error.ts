/** The error that is thrown if a broker cannot be reached, or if the connection to it is lost. */
import { type Address, formatAddress } from '../base/network.ts'

export class ConnectionError extends Error {
  override name = 'ConnectionError'
  readonly address: Address
  /**
   * The system's error code, such as ECONNREFUSED, or the name of a problem: `tls-required`,
   * `tls-missing`, `login-required`, `certificate-doubted`, `not-kafka`, or one of those in `base/tls`.
   */
  readonly code: string | undefined
  /**
   * Whether a retry may help. This is the case if the client has been connected to the cluster before,
   * because the broker may only be restarting.
   */
  readonly isTemporary: boolean
  /** How long a request has waited for its response, if that was the cause. */
  readonly waitedMs: number | undefined

  constructor(
    address: Address,
    reason: string,
    options: { code?: string; isTemporary?: boolean; waitedMs?: number } = {},
  ) {
    super(`${formatAddress(address)}: ${reason}`)
    this.address = address
    this.code = options.code
    this.isTemporary = options.isTemporary ?? false
    this.waitedMs = options.waitedMs
  }
}
