/** `kafka-consumer-groups`, as an alias of `loggerhead group`. */
import { commitOffsets, type PartitionOffset } from '../../client/group-offsets.ts'
import type { DescribedMember, GroupListing } from '../../client/groups.ts'
import { type TopicPartition, topicPartitionKey } from '../../client/topic-partition.ts'
import { InputError } from '../failure.ts'
import { parseList } from '../numbers.ts'
import { CONNECTION_OPTIONS, type KafkaTool } from './tool.ts'
import type { ToolRun } from './tool-run.ts'

/** The result of `loggerhead group describe --json` for one group. */
interface GroupJson {
  readonly group: string
  readonly state: string
  readonly balancer: string
  readonly coordinator: number
  readonly members: readonly DescribedMember[]
  readonly partitions: readonly (TopicPartition & {
    readonly committedOffset: number | null
    readonly endOffset: number | null
    readonly lag: number | null
    readonly memberId: string | null
  })[]
}

/** A row of `loggerhead group seek --json`. */
type Move = PartitionOffset & { readonly priorOffset: number | null }

/** The values of `group seek --to`, by the option of Kafka. */
const targets: Readonly<Record<string, (value: string) => string>> = {
  '--to-earliest': () => 'start',
  '--to-latest': () => 'end',
  '--to-offset': offset => offset,
  // Kafka takes a time without a zone as UTC.
  '--to-datetime': time => `@${time}${/T.*[Z+-]/.test(time) ? '' : 'Z'}`,
}

const GROUPS = '--group= --all-groups'

export const kafkaConsumerGroups: KafkaTool = {
  command: 'group',
  options: CONNECTION_OPTIONS,
  actions: {
    '--list': { options: '--state', run: list },
    '--describe': { options: `${GROUPS} --offsets --members --state`, run: describe },
    '--delete': { options: GROUPS, run: remove },
    '--reset-offsets': {
      options: `${GROUPS} --topic= --all-topics --to-earliest --to-latest --to-offset= --to-datetime= --shift-by= --dry-run --execute`,
      run: resetOffsets,
    },
    '--delete-offsets': { options: '--group= --topic=', run: removeOffsets },
  },
}

async function list(tool: ToolRun): Promise<void> {
  const groups = await consumerGroups(tool)
  if (tool.has('--state'))
    return tool.printTable(
      'GROUP,STATE',
      groups.map(({ group, state }) => [group, state]),
    )
  for (const { group } of groups) await tool.print(group)
}

async function consumerGroups(tool: ToolRun): Promise<GroupListing[]> {
  const groups = await tool.json<GroupListing[]>(['group', 'list'])
  return groups.filter(({ protocolType }) => protocolType === 'consumer' || protocolType === '')
}

async function groupNames(tool: ToolRun): Promise<readonly string[]> {
  if (tool.has('--group') === tool.has('--all-groups')) tool.refuse('requires either --group or --all-groups')
  return tool.has('--group') ? tool.all('--group') : (await consumerGroups(tool)).map(({ group }) => group)
}

async function describe(tool: ToolRun): Promise<void> {
  const names = await groupNames(tool)
  if (names.length === 0) return
  for (const one of await tool.json<GroupJson[]>(['group', 'describe'], names)) {
    const { group, state, balancer, coordinator, members } = one
    if (members.length === 0) tool.terminal.writeError(`Consumer group '${group}' has no active members.`)
    if (tool.has('--state'))
      await tool.printTable('GROUP,COORDINATOR (ID),ASSIGNMENT-STRATEGY,STATE,#MEMBERS', [
        [group, await coordinatorText(tool, coordinator), balancer, state, members.length],
      ])
    else if (tool.has('--members'))
      await tool.printTable(
        'GROUP,CONSUMER-ID,HOST,CLIENT-ID,#PARTITIONS',
        members.map(({ memberId, host, clientId, assigned }) => [
          group,
          memberId,
          host,
          clientId,
          assigned.length,
        ]),
      )
    else await printOffsets(tool, one)
  }
}

function coordinatorText(tool: ToolRun, nodeId: number): Promise<string> {
  return tool.withClient(async client => {
    await client.refresh([])
    const { host, port } = client.view.brokers.get(nodeId) ?? {}
    return `${host}:${port} (${nodeId})`
  })
}

function printOffsets(tool: ToolRun, { group, members, partitions }: GroupJson): Promise<void> {
  const rows = partitions
    .filter(({ committedOffset, memberId }) => committedOffset !== null || memberId !== null)
    .map(({ topic, partition, committedOffset, endOffset, lag, memberId }) => {
      const { host = null, clientId = null } = members.find(member => member.memberId === memberId) ?? {}
      const knownLag = committedOffset === null ? null : lag
      return [group, topic, partition, committedOffset, endOffset, knownLag, memberId, host, clientId]
    })
  return tool.printTable(
    'GROUP,TOPIC,PARTITION,CURRENT-OFFSET,LOG-END-OFFSET,LAG,CONSUMER-ID,HOST,CLIENT-ID',
    rows,
  )
}

async function remove(tool: ToolRun): Promise<void> {
  const names = await groupNames(tool)
  if (names.length > 0) await tool.json(['group', 'delete'], names)
  const quoted = names.map(name => `'${name}'`).join(', ')
  await tool.print(`Deletion of requested consumer groups (${quoted}) was successful.`)
}

async function removeOffsets(tool: ToolRun): Promise<void> {
  const group = tool.require('--group')
  if (!tool.has('--topic')) tool.refuse('requires --topic')
  for (const { topic, partitions } of chosenTopics(tool)) {
    const only = partitions === undefined ? [] : [`--partitions=${partitions}`]
    await tool.json(['group', 'delete-offsets', `--topics=${topic}`, ...only], [group])
  }
  await tool.print(`Request succeeded for deleting offsets from group ${group}.`)
}

async function resetOffsets(tool: ToolRun): Promise<void> {
  const flags = [...Object.keys(targets), '--shift-by']
  const [flag, second] = flags.filter(one => tool.has(one))
  if (flag === undefined || second !== undefined)
    return tool.refuse(`requires exactly one of ${flags.join(', ')}`)
  if (tool.has('--topic') === tool.has('--all-topics')) tool.refuse('requires either --topic or --all-topics')
  if (tool.has('--dry-run') && tool.has('--execute')) tool.refuse('takes either --dry-run or --execute')
  const value = tool.require(flag)
  if (/offset|shift/.test(flag) && !(flag === '--shift-by' ? /^[+-]?\d{1,15}$/ : /^\d+$/).test(value))
    tool.refuse(`${flag} ${value}: must be a whole number`)
  const rows: (string | number)[][] = []
  for (const group of await groupNames(tool)) {
    const moves =
      flag === '--shift-by'
        ? await planShift(tool, group, Number(value))
        : await plan(tool, group, targets[flag]!(value))
    const offsets = moves.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
    if (tool.has('--execute')) await tool.withClient(client => commitOffsets(client, group, offsets))
    rows.push(...offsets.map(({ topic, partition, offset }) => [group, topic, partition, offset]))
  }
  if (!tool.has('--execute')) tool.terminal.note('nothing was changed; --execute moves the offsets')
  await tool.printTable('GROUP,TOPIC,PARTITION,NEW-OFFSET', rows)
}

/** Parses each `--topic NAME[:0,1]`. */
function chosenTopics(tool: ToolRun) {
  return tool.all('--topic').map(text => {
    const [topic, numbers] = text.split(':')
    return { topic, partitions: numbers === undefined ? undefined : parseList(numbers, '--topic') }
  })
}

/** Returns where the chosen partitions would be after `group seek`. */
async function plan(tool: ToolRun, group: string, target: string): Promise<Move[]> {
  const chosen = chosenTopics(tool)
  const topics = chosen.length > 0 ? [`--topics=${chosen.map(({ topic }) => topic)}`] : []
  const moves = await tool.json<Move[]>(['group', 'seek', `--to=${target}`, '--dry', ...topics], [group])
  if (chosen.length === 0) return moves
  return moves.filter(move =>
    chosen.some(
      ({ topic, partitions }) => topic === move.topic && (partitions?.includes(move.partition) ?? true),
    ),
  )
}

async function planShift(tool: ToolRun, group: string, shift: number): Promise<Move[]> {
  const starts = new Map(
    (await plan(tool, group, 'start')).map(move => [topicPartitionKey(move), move.offset]),
  )
  return (await plan(tool, group, 'end')).map(move => {
    const { topic, partition, priorOffset, offset: end } = move
    if (priorOffset === null)
      throw new InputError(`group ${group} has no offset to shift in ${topic}-${partition}: use --to-offset`)
    const start = starts.get(topicPartitionKey(move)) ?? 0
    return { ...move, offset: Math.min(Math.max(priorOffset + shift, start), end) }
  })
}
