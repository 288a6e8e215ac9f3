/**
 * What a cluster should contain, after the file has been read and checked. Every part has its `place` in the
 * file, for errors.
 */
import { canonicalIp } from '../base/ip-address.ts'
import type { EntityPart } from '../client/admin/quotas.ts'
import type { Acl } from '../security/acl.ts'
import type { CompatibilityLevel } from '../services/registry/state/config.ts'
import type { DeclarationProblem } from './problems.ts'
import type { SchemaFile } from './schemas/schema-files.ts'

export interface Declaration {
  readonly topics: readonly DeclaredTopic[]
  readonly subjects: readonly DeclaredSubject[]
  readonly groups: readonly DeclaredResource[]
  readonly users: readonly DeclaredUser[]
  readonly acls: readonly DeclaredAcl[]
  readonly quotas: readonly DeclaredQuota[]
}

export interface DeclaredValue<T> {
  readonly value: T
  readonly place: string
}

/** A topic or a group. The values of its settings have no units. */
export interface DeclaredResource {
  readonly name: string
  readonly place: string
  readonly config: ReadonlyMap<string, DeclaredValue<string>>
}

export interface DeclaredTopic extends DeclaredResource {
  readonly partitions: DeclaredValue<number> | undefined
  readonly replicas: DeclaredValue<number> | undefined
}

export interface DeclaredSubject {
  readonly name: string
  readonly place: string
  /** The schema comes last, after the files that it imports. */
  readonly files: readonly SchemaFile[]
  readonly compatibility: CompatibilityLevel | undefined
}

export interface DeclaredUser {
  readonly name: string
  readonly place: string
  /** The password, or why it cannot be read. That is an error only if the user must be created. */
  readonly password: string | DeclarationProblem
}

export interface DeclaredAcl {
  readonly acl: Acl
  readonly place: string
}

export interface DeclaredQuota {
  readonly entity: readonly EntityPart[]
  readonly place: string
  readonly values: ReadonlyMap<string, number>
}

export const EMPTY_DECLARATION: Declaration = {
  topics: [],
  subjects: [],
  groups: [],
  users: [],
  acls: [],
  quotas: [],
}

export const DEFAULT_ENTITY = '<default>'

/** Returns the one spelling of a quota's entity, such as `client-id=importer,user=<default>`. */
export function entityName(entity: readonly EntityPart[]): string {
  const spelled = ({ type, name }: EntityPart) =>
    name === null ? DEFAULT_ENTITY : (type === 'ip' && canonicalIp(name)) || name
  return entity
    .map(part => `${part.type}=${spelled(part)}`)
    .sort()
    .join(',')
}

export function configTextsOf({ config }: DeclaredResource): Map<string, string> {
  return new Map(Array.from(config, ([name, { value }]) => [name, value]))
}

/** Returns the place of the setting that an error is about, or else that of its topic or group. */
export function placeOfSetting({ config, place }: DeclaredResource, message: string): string {
  const name = message.match(/[\w.]*\w/g)?.find(word => config.has(word))
  return name === undefined ? place : config.get(name)!.place
}
