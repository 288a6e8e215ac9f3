/** `kafka-configs`, as an alias of `loggerhead config`, `loggerhead quota` and `loggerhead user`. */
import { type AdminResourceName, describeConfigs } from '../../client/admin/configs.ts'
import { listGroups } from '../../client/groups.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { parsePair } from '../repeated.ts'
import { listTopics, requireTopics } from '../topic-names.ts'
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import type { ToolRun } from './tool-run.ts'

interface EntityType {
  /** Our name of the type. */
  readonly type: string
  /** The option that gives both the type and a name. */
  readonly flag: string
  /** The word for a quota's entity in Kafka's output. Types without it have settings, not quotas. */
  readonly title?: string
}

/** `name` is null for the default of the type, and undefined for all entities of the type. */
type Entity = EntityType & { readonly name: string | null | undefined }

/** The types, by the value of `--entity-type`. */
const entityTypes: Readonly<Record<string, EntityType>> = {
  topics: { type: 'topic', flag: '--topic' },
  brokers: { type: 'broker', flag: '--broker' },
  groups: { type: 'group', flag: '--group' },
  users: { type: 'user', flag: '--user', title: 'user-principal' },
  clients: { type: 'client-id', flag: '--client', title: 'client-id' },
  ips: { type: 'ip', flag: '--ip', title: 'ip' },
}

const SCRAM = /^SCRAM-SHA-(?:256|512)$/
const NAMING = Object.values(entityTypes).map(({ flag }) => `${flag}=`)

export const kafkaConfigs: KafkaTool = {
  command: 'config',
  options: `--entity-type= --entity-name= --entity-default ${NAMING.join(' ')} ${CONNECTION_OPTIONS}`,
  actions: {
    '--describe': { options: '--all', run: describe },
    '--alter': { options: '--add-config= --delete-config=', run: alter },
  },
}

function entitiesOf(tool: ToolRun): [Entity, ...Entity[]] {
  const types = tool.all('--entity-type')
  const names = tool.all('--entity-name')
  const isDefault = tool.has('--entity-default')
  // The parser does not keep the order of different options, which says here what belongs together.
  if (names.length > 0 && (isDefault || names.length !== types.length))
    tool.refuse('requires one --entity-name for each --entity-type here, or only --entity-default')
  const [first, ...others] = [
    ...types.map((text, at) => {
      if (!Object.hasOwn(entityTypes, text))
        tool.refuse(
          `does not support --entity-type ${text} here, only ${Object.keys(entityTypes).join(', ')}`,
        )
      return { ...entityTypes[text]!, name: isDefault ? null : names[at] }
    }),
    ...Object.values(entityTypes).flatMap(type => tool.all(type.flag).map(name => ({ ...type, name }))),
  ]
  if (!first) return tool.refuse('requires --entity-type')
  if (others.length > 0 && [first, ...others].some(({ title }) => !title))
    tool.refuse('can combine only the types users and clients')
  return [first, ...others]
}

async function describe(tool: ToolRun): Promise<void> {
  const entities = entitiesOf(tool)
  const [{ type, name, title }] = entities
  if (!title)
    return tool.withClient(client => describeSettings(tool, client, type as AdminResourceName, name))
  type Quotas = { entity: Record<string, string | null>; values: Record<string, number> }[]
  for (const { entity, values } of await tool.json<Quotas>([
    'quota',
    'get',
    '--strict',
    ...quotaOptions(entities),
  ])) {
    const whose = entities.map(({ type, title }) =>
      entity[type] === null ? `the default ${title}` : `${title} '${entity[type]}'`,
    )
    const pairs = Object.entries(values).map(
      ([key, value]) => `${key}=${value}${Number.isInteger(value) ? '.0' : ''}`,
    )
    await tool.print(`Quota configs for ${whose.join(', ')} are ${pairs.join(', ')}`)
  }
  if (type !== 'user' || entities.length > 1) return
  for (const { user, mechanisms } of await tool.json<{ user: string; mechanisms: string[] }[]>([
    'user',
    'list',
  ]))
    if (name === undefined || name === user)
      await tool.print(`SCRAM credential configs for user-principal '${user}' are ${mechanisms.join(', ')}`)
}

async function describeSettings(
  tool: ToolRun,
  client: KafkaClient,
  type: AdminResourceName,
  given: Entity['name'],
): Promise<void> {
  if (type === 'topic' && given) await requireTopics(client, [given])
  for (const name of given === undefined ? await allNames(client, type) : [given ?? '']) {
    const kind = tool.has('--all') ? 'All' : 'Dynamic'
    await tool.print(
      name === ''
        ? `Default configs for ${type}s in the cluster are:`
        : `${kind} configs for ${type} ${name} are:`,
    )
    for (const one of await describeConfigs(client, { type, name }))
      if (tool.has('--all') || one.source === (name === '' ? 'all brokers' : type))
        await tool.print(`  ${one.name}=${one.value} sensitive=${one.isSensitive} synonyms={}`)
  }
}

async function allNames(client: KafkaClient, type: AdminResourceName): Promise<string[]> {
  if (type === 'group') return (await listGroups(client)).map(({ group }) => group)
  const topics = await listTopics(client)
  return type === 'topic' ? topics.map(({ name }) => name) : [...client.view.brokers.keys()].map(String)
}

async function alter(tool: ToolRun): Promise<void> {
  const entities = entitiesOf(tool)
  const [{ type, name, title }] = entities
  if (entities.some(one => one.name === undefined)) tool.refuse('requires --entity-name or --entity-default')
  if (name === null && !title && type !== 'broker') tool.refuse(`requires --entity-name for a ${type}`)
  // Brackets protect the commas in a value.
  const added = (tool.find('--add-config')?.match(/(?:\[.*?\](?=\s*(?:,|$))|[^,])+/g) ?? []).map(pair => {
    const [key, value] = parsePair(pair, '--add-config')
    return [key, value.trim().replace(/^\[(.*)\]$/s, '$1')] as const
  })
  const deleted = tool.all('--delete-config').flatMap(text => text.split(',').map(key => key.trim()))
  const keys = [...added.map(([key]) => key), ...deleted]
  if (keys.length === 0) tool.refuse('requires --add-config or --delete-config')
  const pairs = added.map(pair => pair.join('='))
  const deletions = deleted.map(key => `--delete=${key}`)
  if (keys.some(key => SCRAM.test(key))) {
    if (
      type !== 'user' ||
      !name ||
      !keys.every(key => SCRAM.test(key)) ||
      (added.length > 0 && deleted.length > 0)
    )
      tool.refuse('can change the password of only one user per call, with no other changes')
    await alterPassword(tool, name!, added)
  } else if (title) await tool.json(['quota', 'set', ...quotaOptions(entities), ...deletions], pairs)
  else await tool.json(['config', 'set', ...deletions], [type, name ?? 'default', ...pairs])
  await tool.print(
    name === null
      ? `Completed updating default config for ${type}s in the cluster.`
      : `Completed updating config for ${type} ${name}.`,
  )
}

/** Our commands give a user one password for both mechanisms, and delete both. */
async function alterPassword(tool: ToolRun, user: string, added: readonly (readonly [string, string])[]) {
  if (added.length === 0) return tool.json(['user', 'delete'], [user])
  const [password, second] = new Set(added.map(([, text]) => /(?:^|,)\s*password=([^,]+)/.exec(text)?.[1]))
  if (password === undefined || second !== undefined)
    return tool.refuse('requires the same password for each mechanism, as in SCRAM-SHA-512=[password=TEXT]')
  async function* input() {
    yield Buffer.from(password!)
  }
  return tool.json(['user', 'create', '--replace'], [user], input())
}

function quotaOptions(entities: readonly Entity[]): string[] {
  return entities.map(({ type, name }) => {
    if (name === undefined) return `--any=${type}`
    return name === null ? `--default=${type}` : `--name=${type}=${name}`
  })
}
