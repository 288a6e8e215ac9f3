/** `loggerhead completion SHELL`: prints the script for a shell, and answers that script after each Tab. */

import { Argument, type Command, Option } from 'commander'
import type { Verbs } from '../aliases/translate.ts'
import { type Shell, scripts } from '../completion/scripts.ts'
import { readLine, suggestionLines } from '../completion/shell-words.ts'
import { suggest } from '../completion/suggestions.ts'
import { printResult } from '../output/results.ts'
import type { Terminal } from '../terminal.ts'

const examples = `
To load it in every new shell:
  bash        loggerhead completion bash > ~/.local/share/bash-completion/completions/loggerhead
  zsh         loggerhead completion zsh > "\${fpath[1]}/_loggerhead"
  fish        loggerhead completion fish > ~/.config/fish/completions/loggerhead.fish
  powershell  loggerhead completion powershell | Add-Content $PROFILE`

export function register(program: Command, terminal: Terminal, verbs: Verbs): void {
  program
    .command('completion')
    .description('print a shell completion script for commands, topics and groups')
    .addArgument(new Argument('<shell>', 'your shell').choices(Object.keys(scripts)))
    .option('--json', 'print JSON')
    .addOption(new Option('--suggest').hideHelp())
    .addHelpText('after', examples)
    .action(async (shell: Shell, options: { suggest?: boolean; json?: boolean }) => {
      if (options.suggest) return printSuggestions(program, verbs, shell, terminal)
      const script = scripts[shell]
      await printResult({ terminal, options }, { shell, script }, () => [script.trimEnd()])
    })
}

/** Prints the suggestions for the line in COMP_LINE. The user is typing, so nothing is asked or reported. */
async function printSuggestions(
  program: Command,
  verbs: Verbs,
  shell: Shell,
  terminal: Terminal,
): Promise<void> {
  const line = readLine(terminal.env.COMP_LINE ?? '', shell, terminal.env)
  const silent = { env: line.env, note() {}, askSecret: async () => undefined }
  const found = await suggest(program, verbs, line, silent).catch(() => [])
  if (found === 'files') return terminal.exit(1)
  await terminal.write(
    suggestionLines(found, shell, line)
      .map(text => `${text}\n`)
      .join(''),
  )
}
