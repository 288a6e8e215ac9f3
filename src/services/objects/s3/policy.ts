/**
 * Reads the policy of a bucket. The only statement that we know lets everybody read a prefix.
 *
 * Invariant: a policy with anything else is refused whole. An ignored `Deny` or `Condition` would publish
 * more than its author wants.
 */
import type { BucketPolicy } from '../state/configuration.ts'
import { s3Error } from '../state/errors.ts'
import type { S3Call } from './operation.ts'

const POLICY_BYTES_MAX = 20 << 10

export async function readPolicy(call: S3Call): Promise<BucketPolicy> {
  const text = String(await call.readBody(POLICY_BYTES_MAX))
  let parsed: unknown
  try {
    parsed = JSON.parse(text)
  } catch {
    throw s3Error('MalformedPolicy')
  }
  const statements = listOf(fieldsOf(parsed, 'Version', 'Id', 'Statement').Statement)
  return { text, publicKeys: statements.flatMap(statement => publicKeysOf(statement, call.bucketName)) }
}

export function isPublic(policy: BucketPolicy | undefined, key: string): boolean {
  return !!policy?.publicKeys.some(one =>
    one.endsWith('*') ? key.startsWith(one.slice(0, -1)) : key === one,
  )
}

function publicKeysOf(statement: unknown, bucketName: string): string[] {
  const { Effect, Principal, Action, Resource } = fieldsOf(
    statement,
    'Sid',
    'Effect',
    'Principal',
    'Action',
    'Resource',
  )
  if (Effect !== 'Allow') throw unsupported('Effect')
  if (Principal !== '*' && listOf(fieldsOf(Principal, 'AWS').AWS).some(one => one !== '*'))
    throw unsupported('Principal')
  if (listOf(Action).some(one => typeof one !== 'string' || one.toLowerCase() !== 's3:getobject'))
    throw unsupported('Action')
  const start = `arn:aws:s3:::${bucketName}/`
  return listOf(Resource).map(resource => {
    if (typeof resource !== 'string' || !resource.startsWith(start))
      throw s3Error('MalformedPolicy', `Each Resource must begin with ${start}`)
    if (/\*.|\?|\$\{/s.test(resource)) throw unsupported('Resource')
    return resource.slice(start.length)
  })
}

function fieldsOf(value: unknown, ...names: string[]): Record<string, unknown> {
  if (typeof value !== 'object' || !value || Array.isArray(value)) throw s3Error('MalformedPolicy')
  const other = Object.keys(value).find(name => !names.includes(name))
  if (other !== undefined) throw unsupported(other)
  return value as Record<string, unknown>
}

function listOf(value: unknown): unknown[] {
  const list = [value ?? []].flat()
  if (list.length === 0) throw s3Error('MalformedPolicy')
  return list
}

function unsupported(field: string) {
  const known =
    'A policy can only allow s3:GetObject to the Principal *, for a key or for a prefix with * at its end.'
  return s3Error('NotImplemented', `Loggerhead does not implement this ${field}. ${known}`)
}
