/**
 * Reads a declaration, together with the schemas and passwords that it refers to. Checks everything that does
 * not depend on a cluster, and reports all problems at once.
 */
import { type Disk, isSystemError, readWhole } from '../base/disk.ts'
import { unreadableText } from '../base/file-permission.ts'
import { ipPrefixOf } from '../base/ip-address.ts'
import { validateAcl } from '../cluster/controller/acl-alteration.ts'
import { toPlainNumber, UnitError } from '../protocol/setting-units.ts'
import { SchemaError, type SchemaType } from '../schemas/format.ts'
import { AclPermission, CLUSTER_NAME, PatternType, principalNamed, ResourceType } from '../security/acl.ts'
import { aclKey } from '../security/acls.ts'
import { USER_NAME_LENGTH_MAX } from '../security/credentials.ts'
import { validateTopicName } from '../storage/log/segment-names.ts'
import {
  DEFAULT_ENTITY,
  type Declaration,
  type DeclaredAcl,
  type DeclaredQuota,
  type DeclaredResource,
  type DeclaredSubject,
  type DeclaredTopic,
  type DeclaredUser,
  type DeclaredValue,
  entityName,
} from './declaration.ts'
import { OPERATION_CODES, requireFormat, type WrittenDeclaration } from './format.ts'
import { DeclarationError, type DeclarationProblem } from './problems.ts'
import {
  foldersAbove,
  readSchemaFiles,
  requireValidSchema,
  SchemaFileError,
  schemaTypeOf,
} from './schemas/schema-files.ts'
import type { DeclarationSource, ValuePath } from './yaml-source.ts'

/** Where files and passwords come from. */
export interface DeclarationInputs {
  readonly disk: Disk
  readonly env: Readonly<Record<string, string | undefined>>
}

type Section<Name extends keyof WrittenDeclaration> = NonNullable<WrittenDeclaration[Name]>
type WrittenTopic = NonNullable<Section<'topics'>[string]>
type WrittenSchema = NonNullable<NonNullable<WrittenTopic['schemas']>['value']>

const FILE_BYTES_MAX = 8 << 20
const ACL_RESOURCES = {
  topic: ResourceType.TOPIC,
  group: ResourceType.GROUP,
  transactionalId: ResourceType.TRANSACTIONAL_ID,
} as const

/** Reads a YAML file. Rejects with a `DeclarationError`, as the other functions of this file do. */
export async function loadDeclarationFile(file: string, inputs: DeclarationInputs): Promise<Declaration> {
  const text = await readText(inputs.disk, file).catch(error => {
    throw new DeclarationError([{ place: file, message: whyUnreadable(error) }])
  })
  return loadDeclarationText(text, file, inputs)
}

/** Reads YAML. Paths in it are relative to the folder of `file`. */
export async function loadDeclarationText(
  text: string,
  file: string,
  inputs: DeclarationInputs,
): Promise<Declaration> {
  const { parseYaml } = await import('./yaml-source.ts')
  return loadDeclaration(parseYaml(text, file), inputs, foldersAbove(inputs.disk.absolute(file))[0])
}

/** Paths in the source are relative to `folder`. */
export function loadDeclaration(
  source: DeclarationSource,
  inputs: DeclarationInputs,
  folder = '.',
): Promise<Declaration> {
  return new DeclarationLoader(source, inputs, folder).load()
}

class DeclarationLoader {
  readonly #source: DeclarationSource
  readonly #inputs: DeclarationInputs
  readonly #folder: string
  readonly #problems: DeclarationProblem[] = []
  readonly #topicNames = new Map<string, string>()

  constructor(source: DeclarationSource, inputs: DeclarationInputs, folder: string) {
    this.#source = source
    this.#inputs = inputs
    this.#folder = folder
  }

  async load(): Promise<Declaration> {
    const written = requireFormat(this.#source)
    const topics = Object.entries(written.topics ?? {})
    const subjects: DeclaredSubject[] = []
    for (const [name, topic] of topics)
      for (const [part, schema] of Object.entries(topic?.schemas ?? {}))
        if (schema) subjects.push(...(await this.#subject(name, part, schema)))
    const users: DeclaredUser[] = []
    for (const [name, { password }] of Object.entries(written.users ?? {}))
      users.push(await this.#user(name, password))
    const acls = (written.acls ?? []).flatMap((entry, index) => this.#acls(entry, ['acls', index]))
    const declaration = {
      topics: topics.map(([name, topic]) => this.#topic(name, topic ?? {})),
      subjects,
      groups: Object.entries(written.groups ?? {}).map(([name, { config }]) =>
        this.#resource('groups', name, config),
      ),
      users,
      acls: [...new Map(acls.map(one => [aclKey(one.acl), one])).values()],
      quotas: this.#quotas(written.quotas ?? []),
    }
    if (this.#problems.length > 0) throw new DeclarationError(this.#problems)
    return declaration
  }

  #topic(name: string, written: WrittenTopic): DeclaredTopic {
    const path = ['topics', name]
    const problem = name.startsWith('__') ? 'names that start with __ are reserved' : validateTopicName(name)
    if (problem) this.#report(path, `topic ${name}: ${problem}`)
    // Brokers validate each new topic only against those that exist.
    const twin = this.#topicNames.getOrInsertComputed(name.replaceAll('.', '_'), () => name)
    if (twin !== name)
      this.#report(path, `topic ${name} collides with ${twin}: Kafka treats . and _ as the same`)
    const countOf = (key: 'partitions' | 'replicas') =>
      written[key] === undefined
        ? undefined
        : { value: Number(written[key]), place: this.#source.placeOf([...path, key]) }
    const resource = this.#resource('topics', name, written.config)
    return { ...resource, partitions: countOf('partitions'), replicas: countOf('replicas') }
  }

  #resource(section: string, name: string, written: WrittenTopic['config']): DeclaredResource {
    if (name === '') this.#report([section, name], 'a name must not be empty')
    const config = new Map<string, DeclaredValue<string>>()
    if (Array.isArray(written))
      this.#report([section, name, 'config'], 'config must be a mapping, not a list')
    for (const [setting, value] of Object.entries(written ?? {})) {
      if (value === undefined) continue
      const path = [section, name, 'config', setting]
      const text = this.#withoutUnit(path, setting, [value].flat().join(','))
      config.set(setting, { value: text, place: this.#source.placeOf(path) })
    }
    return { name, place: this.#source.placeOf([section, name]), config }
  }

  async #subject(topic: string, part: string, written: WrittenSchema): Promise<DeclaredSubject[]> {
    const path = ['topics', topic, 'schemas', part]
    const { file, text, compatibility } = written
    const name = `${topic}-${part}`
    if ((file === undefined) === (text === undefined))
      return this.#report(path, 'a schema requires file or text')
    const type = (written.type?.toUpperCase() as SchemaType | undefined) ?? schemaTypeOf(file ?? '')
    if (!type)
      return this.#report(
        path,
        'a schema requires a type, or a file with the extension .avsc, .json or .proto',
      )
    const { disk } = this.#inputs
    const main = this.#resolve(file ?? name)
    const read = async (one: string) => (one === main && text !== undefined ? text : readText(disk, one))
    try {
      const files = await readSchemaFiles({ disk, read }, { subject: name, path: main, type })
      await requireValidSchema(files.at(-1)!)
      return [{ name, place: this.#source.placeOf(path), files, compatibility }]
    } catch (error) {
      const isInvalid = error instanceof SchemaFileError || error instanceof SchemaError
      const message = isInvalid ? error.message : `${main} ${whyUnreadable(error)}`
      return this.#report(path, text === undefined ? message : message.replace(main, 'the schema'))
    }
  }

  async #user(name: string, { env, file }: Section<'users'>[string]['password']): Promise<DeclaredUser> {
    const path = ['users', name]
    if (name === '' || name.length > USER_NAME_LENGTH_MAX)
      this.#report(path, `a user name must be 1 to ${USER_NAME_LENGTH_MAX} characters long`)
    if ((env === undefined) === (file === undefined))
      this.#report([...path, 'password'], 'a password requires either env or file')
    const missing = (reason: string) => ({
      place: this.#source.placeOf([...path, 'password']),
      message: `user ${name} has no password: ${reason}`,
    })
    const password =
      file === undefined
        ? this.#inputs.env[env!] || missing(`set the environment variable ${env}`)
        : await readText(this.#inputs.disk, this.#resolve(file)).then(
            text => text.replace(/\r?\n$/, '') || missing(`${file} is empty`),
            error => missing(`${file} ${whyUnreadable(error)}`),
          )
    return { name, place: this.#source.placeOf(path), password }
  }

  /** Returns one rule for each combination of a resource, a principal, a host and an operation. */
  #acls(written: Section<'acls'>[number], path: ValuePath): DeclaredAcl[] {
    const { allow, deny, principal, host = '*' } = written
    const resources = Object.entries(ACL_RESOURCES).flatMap(([key, type]) =>
      listOf(written[key as keyof typeof ACL_RESOURCES]).map(name => patternOf(type, name)),
    )
    if (written.cluster) resources.push(patternOf(ResourceType.CLUSTER, CLUSTER_NAME))
    if ((allow === undefined) === (deny === undefined))
      return this.#report(path, 'an ACL requires either allow or deny, with its operations')
    if (resources.length === 0)
      return this.#report(path, 'an ACL requires a topic, a group, a transactionalId, or cluster: true')
    const inner = resources.find(({ resourceName }) => resourceName !== '*' && resourceName.includes('*'))
    if (inner) return this.#report(path, `${inner.resourceName}: * is only supported at the end of a name`)
    const hostName = listOf(host).find(one => one !== '*' && ipPrefixOf(one) === undefined)
    if (hostName)
      return this.#report(
        [...path, 'host'],
        `${hostName} must be an IP address, or a range such as 10.0.0.0/8`,
      )
    const permission = allow === undefined ? AclPermission.DENY : AclPermission.ALLOW
    const operations = listOf(allow ?? deny).map(name => OPERATION_CODES.get(name)!)
    const clients = listOf(principal).flatMap(name =>
      listOf(host).map(host => ({ principal: principalNamed(name), host })),
    )
    const acls = resources.flatMap(resource =>
      clients.flatMap(client =>
        operations.map(operation => ({ ...resource, ...client, operation, permission })),
      ),
    )
    const error = acls.map(validateAcl).find(Boolean)
    if (error) return this.#report(path, error.message)
    const place = this.#source.placeOf(path)
    return acls.map(acl => ({ acl, place }))
  }

  #quotas(written: Section<'quotas'>): DeclaredQuota[] {
    const seen = new Set<string>()
    return written.map(({ user, clientId, ip, ...limits }, index) => {
      const path = ['quotas', index]
      const entity = Object.entries({ user, 'client-id': clientId, ip })
        .filter(([, name]) => name !== undefined)
        .map(([type, name]) => ({ type, name: name === DEFAULT_ENTITY ? null : String(name) }))
      const values = new Map<string, number>()
      for (const [key, limit] of Object.entries(limits)) {
        const value = Number(this.#withoutUnit([...path, key], key, String(limit)))
        if (!(value > 0 && value < Infinity))
          this.#report([...path, key], `${key} must be a number greater than 0`)
        values.set(key, value)
      }
      if (entity.length === 0) this.#report(path, 'a quota requires a user, a clientId or an ip')
      else if (entity.some(({ name }) => name === '*'))
        this.#report(path, `quotas do not support wildcards: use ${DEFAULT_ENTITY} for the default quota`)
      else if (values.size === 0) this.#report(path, 'a quota requires a limit, such as producer_byte_rate')
      else if (seen.has(entityName(entity))) this.#report(path, `${entityName(entity)} is declared twice`)
      seen.add(entityName(entity))
      return { entity, place: this.#source.placeOf(path), values }
    })
  }

  #withoutUnit(path: ValuePath, name: string, text: string): string {
    try {
      return toPlainNumber(name, text)
    } catch (error) {
      if (!(error instanceof UnitError)) throw error
      this.#report(path, error.message)
      return '1' // so that it is reported only once
    }
  }

  #resolve(path: string): string {
    return this.#inputs.disk.absolute(/^(?:[a-z]:)?[\\/]/i.test(path) ? path : `${this.#folder}/${path}`)
  }

  #report(path: ValuePath, message: string): [] {
    this.#problems.push({ place: this.#source.placeOf(path), message })
    return []
  }
}

function listOf(written: string | number | readonly (string | number)[] = []): string[] {
  return [written].flat().map(String)
}

function patternOf(resourceType: number, name: string) {
  return name.length > 1 && name.endsWith('*') && name !== '**'
    ? { resourceType, resourceName: name.slice(0, -1), patternType: PatternType.PREFIXED as number }
    : { resourceType, resourceName: name, patternType: PatternType.LITERAL as number }
}

async function readText(disk: Disk, path: string): Promise<string> {
  return (await readWhole(disk, path, FILE_BYTES_MAX)).toString().replace(/^\uFEFF/, '')
}

function whyUnreadable(error: unknown): string {
  return isSystemError(error) ? unreadableText(error) : `cannot be read (${(error as Error).message})`
}
