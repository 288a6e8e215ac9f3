/** Writes the licences of the packages whose code the build copies into `dist`. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `modules` are the paths of all files that the build has read. */
export function writeLicenses(folder, modules) {
  const packages = new Set(
    modules.flatMap(path => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(path)?.[0] ?? []),
  )
  const notices = [...packages].sort().map(path => {
    const { name, version, license } = JSON.parse(readFileSync(join(path, 'package.json'), 'utf8'))
    const files = readdirSync(path).filter(file => /^(?:licen[cs]e|notice)/i.test(file))
    const text = files.map(file => readFileSync(join(path, file), 'utf8').trim()).join('\n\n')
    // Some packages of the AWS SDK only name their licence, which is also ours.
    if (text === '' && license !== 'Apache-2.0') throw new Error(`${name} has no file with its licence`)
    return {
      title: `${name} ${version} (${license})`,
      text: text || 'See LICENSE in the root of this package.',
    }
  })
  const sections = [...Map.groupBy(notices, ({ text }) => text)].map(
    ([text, group]) => `${group.map(({ title }) => `== ${title}`).join('\n')}\n\n${text}\n`,
  )
  writeFileSync(join(folder, 'THIRD-PARTY-LICENSES.txt'), sections.join('\n'))
}
