/** Generates `docs/reference/commands.md` from the definitions that `loggerhead --help` prints. */
import { Command, type Option } from 'commander'
import { withClusterFlags } from '../src/cli/connect/cluster-flags.ts'
import { EtcdctlCommand } from '../src/cli/kv/etcdctl-command.ts'
import { completeProgram } from '../src/cli/main.ts'

const program = await completeProgram()
const help = program.createHelp()

/** Options that many commands share. The page lists each set once, and commands link to it. */
const connection = { title: 'Connection options', options: optionsOf(withClusterFlags(new Command())) }
const etcdctl = {
  title: 'Key-value options',
  options: without(optionsOf(new EtcdctlCommand()), connection.options),
}

export function commandsPage(): string {
  const commands = subcommandsOf(program)
  const overview = [...Map.groupBy(commands, command => command.helpGroup())].map(
    ([group, members]) => `- ${group} ${members.map(one => link(one.name())).join(', ')}`,
  )
  const blocks = [
    '# Commands and options',
    'This page lists every command and option of `loggerhead`, as `loggerhead help COMMAND` prints them. ' +
      'See the [command line reference](cli.md) for conventions, guarantees and limits.',
    overview.join('\n'),
    `## ${connection.title}`,
    'Commands that connect to a cluster accept these options.',
    optionLines(connection.options).join('\n'),
    `## ${etcdctl.title}`,
    'The etcdctl-compatible `kv` commands also accept these options.',
    optionLines(etcdctl.options).join('\n'),
    ...commands.flatMap(command => commandBlocks(command, [command.name()])),
  ]
  return `${blocks.join('\n\n')}\n`
}

/** Returns the section of a command, followed by those of its subcommands. */
function commandBlocks(command: Command, path: readonly string[]): string[] {
  const subcommands = subcommandsOf(command)
  const all = optionsOf(command)
  const shared = [connection, etcdctl].filter(({ options }) => without(options, all).length === 0)
  const lines = [
    ...help
      .visibleArguments(command)
      .map(one => `- \`${one.name()}\`: ${escaped(help.argumentDescription(one))}`),
    ...optionLines(
      without(
        all,
        shared.flatMap(({ options }) => options),
      ),
    ),
  ]
  const links = shared.map(({ title }) => link(title.toLowerCase()))
  const notes = notesOf(command)
  return [
    `${path.length === 1 ? '##' : '###'} ${path.join(' ')}`,
    `${escaped(command.description().replace(/^./, first => first.toUpperCase()))}.`,
    `Usage: \`${help.commandUsage(command)}\``,
    lines.join('\n'),
    links.length > 0 && subcommands.length === 0 ? `Accepts the ${links.join(' and the ')}.` : '',
    notes && `\`\`\`txt\n${notes}\n\`\`\``,
    ...subcommands.flatMap(one => commandBlocks(one, [...path, one.name()])),
  ].filter(block => block !== '')
}

/** Returns the text that the help prints after the options, which usually contains examples. */
function notesOf(command: Command): string {
  let text = ''
  const write = (part: string) => (text += part)
  ;(command as unknown as NodeJS.EventEmitter).emit('afterHelp', { error: false, command, write })
  return text.trim()
}

function subcommandsOf(command: Command): Command[] {
  return help.visibleCommands(command).filter(one => one.name() !== 'help')
}

function optionsOf(command: Command): Option[] {
  return command.options.filter(({ hidden }) => !hidden)
}

function without(options: readonly Option[], others: readonly Option[]): Option[] {
  return options.filter(
    one => !others.some(({ flags, description }) => flags === one.flags && description === one.description),
  )
}

function optionLines(options: readonly Option[]): string[] {
  return options.map(option => `- \`${option.flags}\`: ${escaped(help.optionDescription(option))}`)
}

function link(heading: string): string {
  return `[${heading}](#${heading.replaceAll(' ', '-')})`
}

/** Puts the words that Markdown would interpret, such as `*` and URLs, into code spans. */
function escaped(text: string): string {
  return text.replace(/`[^`]*`|\{.*\}|"[^"]*"|[^\s`]+/g, word =>
    !word.startsWith('`') && /[*<>{}\\|]|:\/\/|(?<![A-Za-z\d])_|^--/.test(word)
      ? word.replace(/^(\(?)(.+?)([,;:.)]*)$/, '$1`$2`$3')
      : word,
  )
}
