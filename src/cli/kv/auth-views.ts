/** The output of `auth`, `user` and `role`. */
import { PermissionKind } from '../../kv/access/key-rights.ts'
import type { AuthStatusResponse, PermissionView } from './auth-procedures.ts'
import { goQuote } from './go-text.ts'
import { type EtcdctlHeader, headerFields, headerJson } from './header-view.ts'
import { type EtcdctlRange, etcdctlPrefixRange } from './key-range.ts'
import type { EtcdctlView } from './output.ts'

export function authStatusView({ header, enabled, authRevision }: AuthStatusResponse): EtcdctlView {
  return {
    simple: () => [`Authentication Status: ${enabled}`, `AuthRevision: ${authRevision}`],
    json: () => ({ header: headerJson(header), enabled: enabled || undefined, authRevision }),
  }
}

/** Shows a list of names. `key` is its name in JSON. */
export function namesView(
  key: 'users' | 'roles',
  header: EtcdctlHeader,
  names: readonly string[],
): EtcdctlView {
  return {
    simple: () => names,
    json: () => ({ header: headerJson(header), [key]: names.length > 0 ? names : undefined }),
  }
}

interface RoleResponse {
  readonly header: EtcdctlHeader
  readonly perm: readonly PermissionView[]
}

export function roleView(role: string, { header, perm }: RoleResponse, isHex: boolean): EtcdctlView {
  const allowed = (other: number) =>
    perm.filter(({ permType }) => permType !== other).map(range => `\t${rangeText(range)}`)
  return {
    simple: () => [
      `Role ${role}`,
      'KV Read:',
      ...allowed(PermissionKind.WRITE),
      'KV Write:',
      ...allowed(PermissionKind.READ),
    ],
    fields: () => [
      ...headerFields(header, isHex),
      ...perm.flatMap(({ permType, key, rangeEnd }) => [
        `"PermType" :  ${Object.keys(PermissionKind)[permType]}`,
        `"Key" : ${goQuote(key)}`,
        `"RangeEnd" : ${goQuote(rangeEnd)}`,
      ]),
    ],
    json: () => ({
      header: headerJson(header),
      perm: perm.map(({ permType, key, rangeEnd }) => ({
        permType: permType || undefined,
        key: textIfAny(key),
        range_end: textIfAny(rangeEnd),
      })),
    }),
  }
}

const textIfAny = (bytes: Buffer) => (bytes.length > 0 ? bytes.toString('base64') : undefined)

/** Returns a key or a range as etcdctl shows it, such as `[a/, a0) (prefix a/)`. */
function rangeText({ key, rangeEnd }: EtcdctlRange): string {
  if (rangeEnd.length === 0) return String(key)
  const isPrefix = key.length > 0 && etcdctlPrefixRange(key).rangeEnd.equals(rangeEnd)
  return `${openRangeText({ key, rangeEnd })}${isPrefix ? ` (prefix ${key})` : ''}`
}

function openRangeText({ key, rangeEnd }: EtcdctlRange): string {
  return rangeEnd.equals(Buffer.of(0)) ? `[${key}, <open ended>` : `[${key}, ${rangeEnd})`
}

/** Returns what a revoked permission was for. */
export function revokedText(range: EtcdctlRange): string {
  return range.rangeEnd.length === 0 ? `key ${range.key}` : `range ${openRangeText(range)}`
}
