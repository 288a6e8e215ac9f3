/**
 * Lists the packages whose code the build copies into `dist`, where `npm audit` cannot see it. Writes their
 * licences, and a bill of materials in CycloneDX. That has no timestamp, so the build stays reproducible.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `modules` are the paths of all files that the build has read. */
export function describeBundledPackages(root: string, folder: string, modules: string[]): void {
  const packageOf = (path: string) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(path)?.[0] ?? []
  const packages = [...new Set(modules.flatMap(packageOf))].sort()
  writeFileSync(join(folder, 'THIRD-PARTY-LICENSES.txt'), packages.map(noticeOf).join('\n'))
  const bill = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: { ...componentOf(root), type: 'application' } },
    components: packages.map(componentOf),
  }
  writeFileSync(join(folder, 'bundled.cdx.json'), `${JSON.stringify(bill, null, 2)}\n`)
}

const manifestOf = (path: string) => JSON.parse(readFileSync(join(path, 'package.json'), 'utf8'))

function noticeOf(path: string): string {
  const { name, version, license } = manifestOf(path)
  const files = readdirSync(path).filter(file => /^(?:licen[cs]e|notice)/i.test(file))
  if (files.length === 0) throw new Error(`${name} has no file with its licence`)
  const text = files.map(file => readFileSync(join(path, file), 'utf8').trim()).join('\n\n')
  return `== ${name} ${version} (${license})\n\n${text}\n`
}

function componentOf(path: string): object {
  const { name, version, license } = manifestOf(path)
  const purl = `pkg:npm/${name.replace('@', '%40')}@${version}`
  return { type: 'library', name, version, purl, licenses: [{ expression: license }] }
}
