import { expect, test } from 'vitest'
import { loadAllCommands, runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { cliAliases } from './aliases.ts'
import { optionOf, translateAliases } from './translate.ts'

const program = await loadAllCommands()

async function translated(line: string): Promise<string> {
  const find = async (name: string) => program.commands.find(one => one.name() === name)
  const { path, rest } = await translateAliases(line.split(' '), { find })
  return [...path, ...rest].join(' ')
}

test.each([
  ['version', '--version'],
  ['topic ls', 'topic list'],
  ['topics', 'topic list'],
  ['kv mirror ls -J', 'kv mirror list --json'],
  ['volumes rm db -y -J', 'volume delete db --yes --json'],
  ['s3 key ls --bootstrap-server a:1', 's3 key list --brokers a:1'],
  ['topics -b a:1', 'topic list -b a:1'],
  ['groups rm readers', 'group delete readers'],
  ['--profile prod topic list', 'topic list --profile prod'],
  ['--json --tls -b a:1 topic list', 'topic list --json --tls -b a:1'],
  ['topic --json ls', 'topic list --json'],
  ['topic --bootstrap-server a:1 --list', 'topic list --brokers a:1'],
  [
    'topic --create --topic t --replication-factor 3 --config a=1',
    'topic create t --replicas 3 --topic-config a=1',
  ],
  ['topic create t --set a=1', 'topic create t --topic-config a=1'],
  ['group --bootstrap-server=a:1 --describe --group g', 'group describe g --brokers a:1'],
  ['consume --topic t --from-beginning --max-messages 5', 'consume t --offset start --num 5'],
  [
    'consume -t t --consumer-property group.id=g --consumer.config f',
    'consume t --group g --command-config f',
  ],
  ['-b a:1 -C -t t -o beginning -c 1 -J', 'consume t -b a:1 --offset start --num 1 --json'],
  ['-P @file -t t', 'produce t @file'],
  ['topic produce t -X brokers=a:1 -X user=$&', 'produce t --brokers a:1 -X sasl.username=$&'],
  ['group --delete-offsets --group g --topic t', 'group delete-offsets g --topics t'],
  ['transactions describe-producers --topic t --partition 0', 'transaction producers t --partitions 0'],
  ['describe topic t -o json', 'topic describe t --json'],
  ['group seek g --topic t --to-earliest --dry-run', 'group seek g --topics t --to start --dry'],
])('%s means %s', async (typed, ours) => {
  expect(await translated(typed)).toBe(ours)
})

test.each([
  'produce t -t 2026-03-01',
  'produce t -k --topic',
  'consume t -o -10 -X ssl.key.password=print.',
  'topic describe ls rm',
  'topic create t -c a=1',
  'topic delete -- -t',
  'topics-of-mine',
  'acl create --topic t --group g',
  'config --config f',
  'kv put ls -- -b',
])('%s stays as it is', async line => {
  expect(await translated(line)).toBe(line)
})

test.each([
  [
    'consume t --property print.key=true',
    "--property print.key: choose what to print with a format, such as --format '%k:%v",
  ],
  ['group --reset-offsets --group g --to-earliest', '--reset-offsets: use loggerhead group seek'],
  ['topic --alter --topic t --partitions 6', 'loggerhead topic add-partitions'],
  ['topic list --password sesame', '--password: other users could see it'],
  ['-P -t t -K:', '-K: describe the input with a format'],
  ['topic alter t --partitions 6', 'the number to add, not the total'],
  ['cluster decommission 4', 'loggerhead cluster remove ID'],
  ['reassign --verify', 'reassign wait'],
  ['stop cluster', 'specify the data directory with --data'],
  ['status cluster', 'specify the data directory with --data'],
  ['consume --topic', '--topic requires a value'],
  ['group seek g --to end --dry-run=false', '--dry-run takes no value'],
  ['topics ls --wrong', 'see loggerhead topic list --help'],
])('%s gets a hint, and nothing runs', async (line, hint) => {
  const result = await runCommand(line.split(' '))
  expect(result).toMatchObject({ code: 2, lines: [], notes: [expect.stringContaining(hint)] })
  expect(result.notes[0]).not.toContain('sesame')
})

test('help shows the options of a subcommand', async () => {
  expect((await runCommand(['help', 'topic', 'create'])).lines.join()).toContain(
    'Usage: loggerhead topic create',
  )
})

test("the lines of Kafka's quick start work", async () => {
  const { broker } = await startLiveBroker()
  const cli = (line: string, input = '') =>
    runCommand([...line.split(' '), '--bootstrap-server', `127.0.0.1:${broker.port}`], { input })
  await cli('topic --create --topic events')
  await cli('produce --topic events', 'first\nsecond\n')
  expect((await cli('consume --topic events --from-beginning --max-messages 1')).lines).toEqual(['first'])
})

test('every row of the table leads to a command or an option that exists', () => {
  const commands = new Map([['', program]])
  for (const [path, { commands: children }] of commands)
    for (const child of children) commands.set(`${path} ${child.name()}`.trim(), child)
  const broken = cliAliases.filter(alias => {
    const places = [...commands].filter(([path]) => alias.in.test(path))
    if (places.length === 0) return true
    if ('runs' in alias)
      return (
        alias.runs !== '--version' && !places.every(([path]) => commands.has(alias.runs.replace('{}', path)))
      )
    if ('means' in alias)
      return alias.means !== '{}' && !places.some(([, one]) => optionOf(one, alias.means.split(' ')[0]!))
    return [...alias.hint.matchAll(/loggerhead (\w+(?: [a-z][\w-]*)?)/g)].some(
      ([, path]) => !commands.has(path!),
    )
  })
  expect(broken).toEqual([])
})
