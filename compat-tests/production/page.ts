/** Reads the files and commands of docs/guides/production.md, so that tests use them as written. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../test/support/harness/source-files.ts'

const page = readFileSync(join(root, 'docs/guides/production.md'), 'utf8')

/** The ids of the brokers, which are also the numbers in the names of their hosts. */
export const HOSTS = [1, 2, 3] as const

/** Values for placeholders such as `<FINGERPRINT>`, by their names. */
export type Placeholders = Readonly<Record<string, string>>

/** Returns the code block whose first line is a comment with this path. */
export function fileOf(path: string): string {
  const blocks = [...page.matchAll(/^```\w+\n((?:#|\/\/) (\S+)\n.*?)^```/gms)]
  const found = blocks.find(([, , name]) => name === path)?.[1]
  if (found === undefined) throw new Error(`the page has no file ${path}`)
  return found
}

/** Returns the first shell block of a section after a label in bold, such as `**Start.**`. */
export function commandsOf(heading: string, label: string): string {
  const section = page.split(/^## /m).find(text => text.startsWith(`${heading}\n`))
  const found = section && new RegExp(`^\\*\\*${label}\\b.*?^\`\`\`sh\n(.*?)^\`\`\``, 'ms').exec(section)?.[1]
  if (!found) throw new Error(`the page has no commands for "${label}" in "${heading}"`)
  return found
}

/** Replaces the placeholders, and throws if one has no value. */
export function filledIn(text: string, values: Placeholders): string {
  return text.replaceAll(/<([A-Z_]+)>/g, (placeholder, name) => {
    if (values[name] === undefined) throw new Error(`there is no value for ${placeholder}`)
    return values[name]
  })
}

/** Returns the files of `Configure the hosts` for one host, by their paths. */
export function configurationOf(host: number, secrets: Placeholders): Record<string, string> {
  const environment = filledIn(fileOf('/etc/loggerhead/environment'), secrets)
  return {
    '/etc/loggerhead/server.properties': fileOf('/etc/loggerhead/server.properties'),
    '/etc/loggerhead/environment': environment
      .replace('_ID=1', `_ID=${host}`)
      .replace('kafka-1', `kafka-${host}`),
  }
}

/**
 * Runs each part of a shell block on the hosts that its comment names, such as `# On each host`. Returns the
 * output of the last part.
 */
export async function runOnHosts(
  commands: string,
  runOn: (host: number, script: string) => Promise<string>,
): Promise<string> {
  let output = ''
  for (const script of commands.split(/^(?=# On )/m)) {
    const [, where, host] = /^# On (each host|one host after another|kafka-(\d))\n/.exec(script) ?? []
    if (where === undefined) throw new Error(`the page does not say where to run: ${script}`)
    if (host) output = await runOn(Number(host), script)
    else if (where === 'each host') await Promise.all(HOSTS.map(id => runOn(id, script)))
    else for (const id of HOSTS) await runOn(id, script)
  }
  return output
}
