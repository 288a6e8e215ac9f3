/** The failures of `loggerhead kv`, with the texts and exit codes of etcdctl. */
import { errorMessageOf } from '../../base/built-ins.ts'
import { RpcError, RpcUnreachableError } from '../../base/node/rpc-client.ts'
import type { TlsProblem } from '../../base/tls.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { cliFailureOf, UNKNOWN_AUTHORITY_ADVICE } from '../failure.ts'

export const ExitCode = {
  FAILED: 1,
  BAD_CONNECTION: 2,
  INVALID_INPUT: 3,
  /** An option has a value that is not supported. */
  BAD_VALUE: 4,
  INTERRUPTED: 5,
  BAD_ARGUMENTS: 128,
} as const

/** Ends a command with a message and an exit code. */
export class KvFailure extends Error {
  override name = 'KvFailure'
  readonly exitCode: number

  constructor(message: string, exitCode: number = ExitCode.FAILED) {
    super(message)
    this.exitCode = exitCode
  }
}

export function badArguments(message: string): KvFailure {
  return new KvFailure(message, ExitCode.BAD_ARGUMENTS)
}

/** gRPC's names of its status codes. */
const STATUS_NAMES = [
  'OK',
  'Canceled',
  'Unknown',
  'InvalidArgument',
  'DeadlineExceeded',
  'NotFound',
  'AlreadyExists',
  'PermissionDenied',
  'ResourceExhausted',
  'FailedPrecondition',
  'Aborted',
  'OutOfRange',
  'Unimplemented',
  'Internal',
  'Unavailable',
  'DataLoss',
  'Unauthenticated',
]
const DEADLINE_EXCEEDED = 4
const UNIMPLEMENTED = 12

const tlsAdvice: Readonly<Record<TlsProblem, string>> = {
  'no-tls': 'does this server use TLS? If not, omit --cacert, and use http:// in --endpoints',
  'unknown-authority': UNKNOWN_AUTHORITY_ADVICE,
  'wrong-name': 'connect to one of these names with --endpoints',
  expired: "the server needs a new certificate, unless this machine's clock is wrong",
  'refused-certificate': 'present a certificate that the server trusts with --cert and --key',
  'nothing-in-common': "change the server's settings",
  'bad-certificate': 'correct --cert and --key',
}

/** Returns the text for an error of any kind. */
export function reasonOf(error: unknown): string {
  if (error instanceof RpcUnreachableError) {
    const { message, tlsError, problem } = error
    if (tlsError) return `${message}: ${tlsAdvice[tlsError.problem]}`
    if (problem === 'not-understood')
      return (
        `${message}, which closed the connection: does this port require TLS? If so, use https:// in ` +
        '--endpoints, and specify its CA with --cacert. Otherwise it is not the port of a key-value store'
      )
    return (
      `${message}: start a broker with loggerhead start, specify another one with --endpoints, or wait ` +
      'longer with --dial-timeout'
    )
  }
  if (error instanceof RpcError) {
    if (error.code === DEADLINE_EXCEEDED) return 'context deadline exceeded'
    if (error.message.startsWith('etcdserver: ')) return error.message
    return `rpc error: code = ${STATUS_NAMES[error.code] ?? error.code} desc = ${error.message}`
  }
  const isOfBrokers = error instanceof ConnectionError || error instanceof KafkaError
  return isOfBrokers ? cliFailureOf(error).lines[0]! : errorMessageOf(error)
}

/** Tells whether the server does not know the procedure. */
export function isUnimplemented(error: unknown): boolean {
  return error instanceof RpcError && error.code === UNIMPLEMENTED
}

/** Returns the text for an error where the endpoint is named anyway. */
export function shortReasonOf(error: unknown): string {
  return error instanceof RpcUnreachableError ? 'context deadline exceeded' : reasonOf(error)
}
