/** `kafka-acls`, as an alias of `loggerhead acl`. */
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import type { ToolRun } from './tool-run.ts'

/** A row of `loggerhead acl list --json`. */
type AclJson = Readonly<
  Record<
    'principal' | 'host' | 'resourceType' | 'resourceName' | 'patternType' | 'operation' | 'permission',
    string
  >
>

/** Some options of ours that name resources, and the operations on them. */
type Grant = readonly [resources: readonly string[], operations: readonly string[]]

const NAMED_RESOURCES = ['--topic', '--group', '--transactional-id', '--delegation-token', '--user-principal']
const RESOURCES = `${NAMED_RESOURCES.join('= ')}= --cluster --resource-pattern-type=`
const RULES = `${RESOURCES} --allow-principal= --deny-principal= --allow-host= --deny-host= --operation= --producer --consumer --idempotent --force`

export const kafkaAcls: KafkaTool = {
  command: 'acl',
  options: CONNECTION_OPTIONS,
  actions: {
    '--list': { options: `${RESOURCES} --principal=`, run: list },
    '--add': { options: RULES, run: add },
    '--remove': { options: RULES, run: remove },
  },
}

async function list(tool: ToolRun): Promise<void> {
  const resources = resourcesOf(tool)
  const pattern = resources.length > 0 ? [patternOf(tool)] : []
  const principals = ['allow', 'deny'].flatMap(kind => tool.forward('--principal', `--${kind}-principal`))
  await printAcls(tool, 'Current', await tool.json(['acl', 'list', ...resources, ...pattern, ...principals]))
}

async function add(tool: ToolRun): Promise<void> {
  for (const options of selectionsOf(tool))
    await printAcls(tool, 'Adding', await tool.json(['acl', 'create', ...options]))
}

async function remove(tool: ToolRun): Promise<void> {
  if (!tool.has('--force') && !tool.terminal.isTyped)
    tool.refuse('--remove requires --force, or a terminal for confirmation')
  const yes = tool.has('--force') ? ['--yes'] : []
  for (const options of selectionsOf(tool)) await tool.json(['acl', 'delete', ...options, ...yes])
}

/** Returns our options for each set of rules. Unlike ours, Kafka's defaults are exact values, not "any". */
function selectionsOf(tool: ToolRun): string[][] {
  const subjects = ['--allow', '--deny'].flatMap(kind => {
    const [principals, hosts] = [tool.forward(`${kind}-principal`), tool.forward(`${kind}-host`)]
    if (principals.length === 0 && hosts.length > 0)
      tool.refuse(`requires ${kind}-principal for ${kind}-host`)
    return principals.length === 0 ? [] : [...principals, ...(hosts.length > 0 ? hosts : [`${kind}-host=*`])]
  })
  const grants = grantsOf(tool, subjects.length > 0).filter(([resources]) => resources.length > 0)
  if (grants.length === 0) tool.refuse('requires a resource, such as --topic, --group or --cluster')
  return grants.map(([resources, operations]) => [
    ...resources,
    // The cluster has no prefix.
    resources[0] === '--cluster' ? '--resource-pattern-type=literal' : patternOf(tool),
    ...subjects,
    ...operations.map(operation => `--operation=${operation}`),
  ])
}

function grantsOf(tool: ToolRun, hasPrincipal: boolean): Grant[] {
  const [isProducer, isConsumer] = [tool.has('--producer'), tool.has('--consumer')]
  if (tool.has('--idempotent') && !isProducer) tool.refuse('requires --producer for --idempotent')
  if (!isProducer && !isConsumer) {
    const operations = tool.has('--operation') || !hasPrincipal ? tool.all('--operation') : ['all']
    return resourcesOf(tool).map(resource => [[resource], operations])
  }
  if (!tool.has('--topic') || (isConsumer && !tool.has('--group')))
    tool.refuse('requires --topic for --producer, and --topic and --group for --consumer')
  if (tool.has('--operation') || tool.has('--deny-principal'))
    tool.refuse('takes neither --operation nor --deny-principal with --producer or --consumer')
  const onTopics = ['describe', ...(isProducer ? ['write', 'create'] : []), ...(isConsumer ? ['read'] : [])]
  return [
    [tool.forward('--topic'), onTopics],
    [isConsumer ? tool.forward('--group') : [], ['read']],
    [isProducer ? tool.forward('--transactional-id') : [], ['write', 'describe']],
    [tool.has('--idempotent') ? ['--cluster'] : [], ['idempotent-write']],
  ]
}

function resourcesOf(tool: ToolRun): string[] {
  return [
    ...NAMED_RESOURCES.flatMap(flag => tool.forward(flag)),
    ...(tool.has('--cluster') ? ['--cluster'] : []),
  ]
}

function patternOf(tool: ToolRun): string {
  return `--resource-pattern-type=${tool.find('--resource-pattern-type') ?? 'literal'}`
}

async function printAcls(tool: ToolRun, heading: string, acls: readonly AclJson[]): Promise<void> {
  const constant = (word: string) => word.toUpperCase().replaceAll('-', '_')
  const byResource = Map.groupBy(
    acls,
    ({ resourceType, resourceName, patternType }) =>
      `resourceType=${constant(resourceType)}, name=${resourceName}, patternType=${constant(patternType)}`,
  )
  for (const [resource, rules] of byResource) {
    await tool.print(`${heading} ACLs for resource \`ResourcePattern(${resource})\`:`)
    for (const { principal, host, operation, permission } of rules)
      await tool.print(
        `\t(principal=${principal}, host=${host}, operation=${constant(operation)}, permissionType=${constant(permission)})`,
      )
    await tool.print('')
  }
}
