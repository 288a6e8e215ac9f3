/**
 * Defines transcript tests. A transcript is a file with commands and their output. So a change in behaviour
 * appears as a change in this file.
 *
 *     # a comment
 *     a command
 *     another
 *     ----
 *     their output
 *
 * An empty line ends a block. All blocks of a file run on the same object, such as one consumer group. If the
 * environment variable `UPDATE_TRANSCRIPTS` is set, the tests write the current output to the files.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'

type Run = (command: string) => string[] | Promise<string[]>

/** Defines one test for each transcript in a folder. `open` returns the function that runs a command. */
export function describeTranscripts(folder: URL, open: () => Run): void {
  const names = readdirSync(folder).filter(name => name.endsWith('.txt'))
  test.each(names.sort())('%s', async name => {
    const file = new URL(name, folder)
    const text = readFileSync(file, 'utf8')
    const run = open()
    const blocks = text.trimEnd().split(/\n\n+/)
    const results = []
    for (const block of blocks) results.push(await runBlock(block, run))
    const actual = `${results.join('\n\n')}\n`
    if (process.env.UPDATE_TRANSCRIPTS) writeFileSync(file, actual)
    else expect(actual).toBe(text)
  })
}

async function runBlock(block: string, run: Run): Promise<string> {
  const lines = block.split('\n')
  const divider = lines.indexOf('----')
  const commands = divider < 0 ? lines : lines.slice(0, divider)
  const real = commands.filter(line => !line.startsWith('#') && line !== '')
  if (real.length === 0) return block
  const output = []
  for (const command of real) output.push(...(await run(command)))
  return [...commands, '----', ...output].join('\n')
}
