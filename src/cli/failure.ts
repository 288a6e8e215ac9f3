/**
 * Turns an error into one line that says what to do. An unexpected error is a bug in Loggerhead, and is
 * printed with its stack trace.
 */

import { dirname } from 'node:path'
import { ExpiredRecordsError } from '../backup/expired-records.ts'
import { CorruptionError, hasCode, LockedError, UnlockableError } from '../base/disk.ts'
import { findPermissionAdvice } from '../base/file-permission.ts'
import { LocalPathError } from '../base/local-path.ts'
import { formatAddress } from '../base/network.ts'
import { ConnectionError } from '../client/connection-error.ts'
import { type ErrorName, KafkaError } from '../protocol/errors.ts'
import { DecodeError } from '../protocol/reader.ts'
import { UnitError } from '../protocol/setting-units.ts'
import { PortError } from '../server/port.ts'
import { ConfigError } from '../settings/load.ts'
import { DataFolderError } from '../storage/directory/data-folder.ts'
import { LogRefusedError } from '../storage/log/recovery/log-refused-error.ts'
import { StoreError } from '../store/store-error.ts'

/** The lines to print for an error, and the exit code. */
export interface CliFailure {
  lines: readonly string[]
  exitCode: number
}

/** Thrown if the command line is wrong. The message says how to correct it. */
export class UsageError extends Error {
  override name = 'UsageError'
}

/** Thrown if a command cannot work with its input. The message says why in one line. */
export class InputError extends Error {
  override name = 'InputError'
}

/** Returns the lines to print for an error, and the exit code. */
export function cliFailureOf(error: unknown): CliFailure {
  if (error instanceof ConfigError) return { lines: error.problems, exitCode: 2 }
  if (error instanceof UsageError || error instanceof UnitError || error instanceof LocalPathError)
    return { lines: [error.message], exitCode: 2 }
  if (error instanceof InputError) return failed(error.message)
  if (error instanceof DataFolderError) return failed(error.message)
  if (error instanceof ExpiredRecordsError) return failed(error.message)
  if (error instanceof PortError) return failed(error.message)
  if (error instanceof StoreError) return failed(error.message)
  if (error instanceof UnlockableError) return failed(error.message)
  if (error instanceof LockedError) {
    return failed(`${error.message}: stop it, or choose another directory`)
  }
  if (error instanceof ConnectionError) return failed(connectionAdvice(error))
  if (error instanceof KafkaError) return failed(kafkaText(error))
  if (error instanceof DecodeError) return failed(`cannot read a response from the broker: ${error.message}`)
  if (error instanceof LogRefusedError) return failed(error.message)
  if (error instanceof CorruptionError) return failed(`${error.message}: see loggerhead check`)
  const known = Error.isError(error) ? systemAdvice(error as NodeJS.ErrnoException) : undefined
  if (known) return failed(known)
  return failed(Error.isError(error) ? (error.stack ?? error.message) : String(error))
}

export const UNKNOWN_AUTHORITY_ADVICE =
  'specify its CA with --tls-ca FILE, or with --tls-fingerprint and the output of loggerhead certificate ' +
  "fingerprint on a broker's host"

/** Advice for problems with TLS and logins. */
const securityAdvice: Readonly<Record<string, string>> = {
  'tls-required': 'enable TLS with --tls-ca FILE, which specifies the CA to trust, or with --tls',
  'login-required': 'specify a user with --user, a profile with --profile, or a file with --command-config',
  'no-tls': 'does this port use TLS? If not, omit --tls and --tls-ca, or choose another port',
  'unknown-authority': UNKNOWN_AUTHORITY_ADVICE,
  'wrong-name': "connect to one of these names with --brokers, or correct the broker's advertised.listeners",
  expired: "the broker needs a new certificate, unless this machine's clock is wrong",
  'refused-certificate': 'present a certificate that the broker trusts with --tls-cert and --tls-key',
  'tls-missing': 'does this port require TLS? If so, use --tls-ca FILE or --tls',
  'certificate-doubted': 'does it trust the CA that issued the certificate in --tls-cert?',
  'nothing-in-common': "check the broker's ssl.enabled.protocols and ssl.cipher.suites",
  'bad-certificate': 'correct --tls-cert and --tls-key, or ssl.keystore.* in the --command-config file',
}

function connectionAdvice({ address, code, message }: ConnectionError): string {
  const broker = formatAddress(address)
  const other = 'specify another address with --brokers or LOGGERHEAD_BROKERS'
  const advice = securityAdvice[code ?? '']
  if (advice !== undefined) return `${message}: ${advice}`
  switch (code) {
    case 'ECONNREFUSED':
      return `no broker at ${broker} (connection refused): is one running? Start one with loggerhead start, wait for one with --timeout, or ${other}`
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return (
        `the host name ${address.host} cannot be resolved. If the broker advertised this host, correct its ` +
        `advertised.listeners; otherwise ${other}`
      )
    case 'ETIMEDOUT':
      return `${message}: is this a Kafka port, does a firewall block it, or is the cluster busy? Wait longer with --timeout, or ${other}`
    default:
      return code === undefined ? message : `${message}: ${other}`
  }
}

/**
 * Advice for certain errors: the command that shows more about the problem. This advice is always printed,
 * even if the broker has given a reason for the error.
 */
const lookUps: Partial<Record<ErrorName, string>> = {
  UNKNOWN_TOPIC_OR_PARTITION: 'loggerhead topic list shows the existing topics',
  TOPIC_ALREADY_EXISTS: 'loggerhead topic describe shows it',
  GROUP_ID_NOT_FOUND: 'loggerhead group list shows the existing groups',
  SASL_AUTHENTICATION_FAILED: 'check the user name and password',
  UNSUPPORTED_SASL_MECHANISM: 'choose the mechanism with -X sasl.mechanism=NAME',
  BROKER_ID_NOT_REGISTERED: 'loggerhead cluster info shows the brokers',
  KAFKA_STORAGE_ERROR: "see the broker's log and loggerhead check for the cause",
  TOPIC_AUTHORIZATION_FAILED: 'this user lacks a permission on the topic; see loggerhead acl create --help',
  GROUP_AUTHORIZATION_FAILED: 'this user lacks a permission on the group; see loggerhead acl create --help',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    'this user lacks a permission on the transactional id; see loggerhead acl create --help',
}

/**
 * The most common cause of each error. Another cause is possible, so this text is printed only if the broker
 * has given no reason for the error.
 */
const usualCauses: Partial<Record<ErrorName, string>> = {
  INVALID_REPLICATION_FACTOR: 'there are not enough brokers; omit --replicas',
  NON_EMPTY_GROUP:
    'the group has members: stop them first, and wait until the sessions of any killed members have expired',
  INCONSISTENT_GROUP_PROTOCOL: 'the group has a different type or assignor; for a share group, use --share',
  GROUP_SUBSCRIBED_TO_TOPIC: 'the group has members: stop them first',
  MESSAGE_TOO_LARGE: "the record is larger than the topic's max.message.bytes",
  RECORD_LIST_TOO_LARGE: "the batch is larger than the topic's segment.bytes",
  INVALID_RECORD: 'a compacted topic requires a key in every record',
  NOT_ENOUGH_REPLICAS: "fewer replicas are in sync than the topic's min.insync.replicas",
  COORDINATOR_NOT_AVAILABLE: 'the brokers are still starting, or too few are running',
  LEADER_NOT_AVAILABLE: 'too few brokers of this partition are running; see loggerhead cluster health',
  NOT_CONTROLLER: 'too few brokers are running; see loggerhead cluster health',
  LOG_DIR_NOT_FOUND: 'loggerhead cluster log-dirs list shows the directories of each broker',
  DELEGATION_TOKEN_AUTH_DISABLED: 'all brokers require the setting delegation.token.secret.key',
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: 'authenticate as a user, not with a token',
  DELEGATION_TOKEN_OWNER_MISMATCH: 'only the owner and the renewers of a token may do this',
  CLUSTER_AUTHORIZATION_FAILED:
    'this user lacks a permission on the cluster or, to produce, WRITE on the topic; see loggerhead acl create --help',
}

/**
 * Describes an error that the broker returned: the reason, Kafka's name for the error, and what the user can
 * do.
 */
export function kafkaText({ error, message }: KafkaError): string {
  const hasReason = message !== error
  const text = hasReason ? `${message.replace(/[.\s]+$/, '')} (${error})` : error
  if (error === 'INVALID_RECORD' && message.includes('has no schema id'))
    return `${text}: loggerhead produce encodes JSON with --schema or --key-schema`
  const todo = lookUps[error] ?? (hasReason ? undefined : usualCauses[error])
  return todo === undefined ? text : `${text}: ${todo}`
}

function systemAdvice(
  error: NodeJS.ErrnoException & { address?: string; port?: number; hostname?: string },
): string | undefined {
  const where = error.path ?? `${error.address ?? ''}:${error.port ?? ''}`
  if (hasCode(error, 'EADDRINUSE')) {
    return `${where} is in use: stop the program that uses it, or choose another port with --port`
  }
  if (hasCode(error, 'EADDRNOTAVAIL'))
    return `${where} is not an address of this machine: choose another one with --host`
  if (hasCode(error, 'ENOTFOUND') || hasCode(error, 'EAI_AGAIN'))
    return `the host name ${error.hostname} cannot be resolved: choose another one with --host`
  if (hasCode(error, 'EACCES') && error.port !== undefined)
    return `permission denied to listen on ${where}: choose a port above 1023 with --port`
  if (hasCode(error, 'ENOENT')) return `${where} does not exist`
  const permission = findPermissionAdvice(error)
  if (permission) return `permission denied for ${where}: ${permission}`
  if (hasCode(error, 'ENOTDIR')) {
    // Only `scandir` names the file itself. Other calls name a path that would be inside it.
    const file = error.syscall === 'scandir' ? where : dirname(where)
    return `${file} is not a directory: choose another path`
  }
  if (hasCode(error, 'EISDIR')) return `${where} is a directory, not a file`
  if (hasCode(error, 'ENOSPC')) return `no space left for ${where}: free some disk space and try again`
  if (hasCode(error, 'EIO')) return `${error.message}: the disk has failed; see the operating system's log`
  if (hasCode(error, 'ESPIPE')) return `${where} is a pipe: pass it as standard input`
  if (hasCode(error, 'EROFS')) return `${where} is on a read-only file system`
  return undefined
}

function failed(line: string): CliFailure {
  return { lines: [line], exitCode: 1 }
}
