/** The output of `auth`, `user` and `role`. */
import { PermissionKind } from '../../kv/access/key-rights.ts'
import type { ChangeResponse, PermissionView, StatusResponse } from './auth-procedures.ts'
import { quote } from './go-text.ts'
import { type Header, headerFields, headerJson } from './header-view.ts'
import { type KeyRange, prefixRange } from './key-range.ts'
import type { View } from './output.ts'

export function changeView(text: string, { header }: ChangeResponse, isHex: boolean): View {
  return {
    simple: () => [text],
    fields: () => headerFields(header, isHex),
    json: () => ({ header: headerJson(header) }),
  }
}

export function statusView({ header, enabled, authRevision }: StatusResponse): View {
  return {
    simple: () => [`Authentication Status: ${enabled}`, `AuthRevision: ${authRevision}`],
    json: () => ({ header: headerJson(header), enabled: enabled || undefined, authRevision }),
  }
}

/** Shows a list of names. `key` is its name in JSON. */
export function namesView(key: 'users' | 'roles', header: Header, names: readonly string[]): View {
  return {
    simple: () => names,
    json: () => ({ header: headerJson(header), [key]: names.length > 0 ? names : undefined }),
  }
}

interface RoleResponse {
  readonly header: Header
  readonly perm: readonly PermissionView[]
}

export function roleView(role: string, { header, perm }: RoleResponse, isHex: boolean): View {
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
        `"Key" : ${quote(key)}`,
        `"RangeEnd" : ${quote(rangeEnd)}`,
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
function rangeText({ key, rangeEnd }: KeyRange): string {
  if (rangeEnd.length === 0) return String(key)
  const isPrefix = key.length > 0 && prefixRange(key).rangeEnd.equals(rangeEnd)
  return `${openRangeText({ key, rangeEnd })}${isPrefix ? ` (prefix ${key})` : ''}`
}

function openRangeText({ key, rangeEnd }: KeyRange): string {
  return rangeEnd.equals(Buffer.of(0)) ? `[${key}, <open ended>` : `[${key}, ${rangeEnd})`
}

/** Returns what a revoked permission was for. */
export function revokedText(range: KeyRange): string {
  return range.rangeEnd.length === 0 ? `key ${range.key}` : `range ${openRangeText(range)}`
}
