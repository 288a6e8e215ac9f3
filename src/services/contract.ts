/**
 * Defines how one service uses another. A service declares its contracts in its `contract.ts`, the only one
 * of its files that others may import. A contract is a typed key, so importing it loads none of the service.
 *
 * Invariants:
 * - The implementation of a `Contract` gives a caller no more rights than the service's own port would.
 * - No service gets an `UncheckedContract`: `ServiceHost.use` refuses it by its type, and again at run time.
 */
import type { Principal } from '../security/authorizer.ts'

/** The client for whom a service uses a contract. That service has authenticated it. */
export interface ContractCaller {
  readonly principal: Principal
}

export interface CancellableCaller extends ContractCaller {
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal
}

export interface ContractKey<Api, Caller> {
  /** The name of the port of the service that implements it. */
  readonly port: string
  /** Never set. It only carries the types. */
  readonly signature?: (caller: Caller) => Api
}

export interface Contract<Api, Caller> extends ContractKey<Api, Caller> {
  readonly checksRights: true
}

export interface UncheckedContract<Api> extends ContractKey<Api, undefined> {
  readonly checksRights: false
}

export interface ContractImplementation {
  readonly contract: ContractKey<unknown, never>
  apiFor(caller: unknown): unknown
}

/** Declares an API that other services use with the rights of a caller. */
export function contract<Api, Caller extends ContractCaller = ContractCaller>(
  port: string,
): Contract<Api, Caller> {
  return { port, checksRights: true }
}

/** Declares an API that checks no rights. Only the program that starts or embeds a broker gets it. */
export function uncheckedContract<Api>(port: string): UncheckedContract<Api> {
  return { port, checksRights: false }
}

/** Returns an entry for `Service.contracts`. */
export function implement<Api, Caller>(
  contract: ContractKey<Api, Caller>,
  apiFor: NoInfer<(caller: Caller) => Api>,
): ContractImplementation {
  return { contract, apiFor }
}
