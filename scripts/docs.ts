/**
 * Generates pages of `docs/` from the source: `apis.md` from the list of handlers, `configuration.md` from
 * the table of settings, and the API reference from the docstrings. `npm run docs` writes these pages and the
 * dashboards for Grafana, and a test checks that they are up to date.
 */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { toJsonSchema } from '@valibot/to-json-schema'
import { declarationFormat, EXTENSION_PREFIX } from '../src/apply/format.ts'
import type { KafkaHandler } from '../src/broker/dispatch/handler.ts'
import { handlers } from '../src/broker/handlers/index.ts'
import { rightOf } from '../src/broker/requests/rights.ts'
import { apis } from '../src/protocol/catalogue.ts'
import { isOwnApi } from '../src/protocol/schema.ts'
import { AclOperation } from '../src/security/acl.ts'
import { OPERATIONS } from '../src/services/objects/s3/operations/index.ts'
import { apiPages } from './api-reference/pages.ts'
import { commandsPage } from './command-reference.ts'
import { configurationPage } from './configuration-reference/page.ts'
import { dashboards } from './dashboards.ts'

/** Returns the text of each generated file, by its path in the repository. */
export function generatedPages(): ReadonlyMap<string, string> {
  return new Map([
    ['docs/reference/apis.md', apisPage(handlers)],
    ['docs/reference/configuration.md', generated + configurationPage()],
    ['docs/reference/commands.md', generated + commandsPage()],
    ['docs/reference/s3.md', s3Page()],
    ['docs/reference/apply.schema.json', declarationSchema()],
    ...apiPages().map(([path, text]) => [path, generated + text] as const),
    ...dashboards(),
  ])
}

/** Returns the JSON Schema with which editors check the files of `loggerhead apply`. */
function declarationSchema(): string {
  const patternProperties = { [`^${EXTENSION_PREFIX}`]: {} }
  const schema = { title: 'loggerhead apply', ...toJsonSchema(declarationFormat), patternProperties }
  return `${JSON.stringify(schema, null, 2)}\n`
}

/** Returns the page about S3, which is written by hand but for its table of operations. */
function s3Page(): string {
  const paths = { service: '/', bucket: '/BUCKET', object: '/BUCKET/KEY' }
  const rows = OPERATIONS.map(({ name, method, target, subresources = [], header, right }) => {
    const needed = right === 'filtered' ? 'DESCRIBE, for each bucket' : right === 'form' ? 'WRITE' : right
    const query = subresources.length > 0 ? `?${subresources.join('&')}` : ''
    return `| ${name} | \`${method} ${paths[target]}${query}\`${header ? ` with \`${header}\`` : ''} | ${needed} |\n`
  })
  const head = '| Operation | Request | Permission |\n'
  const page = readFileSync(new URL('../docs/reference/s3.md', import.meta.url), 'utf8')
  return page.replace(
    /^\| Operation \| Request .*\n(?:\|.*\n)*/m,
    `${head}| --- | --- | --- |\n${rows.join('')}`,
  )
}

/**
 * The keys of the APIs that only brokers and controllers use, to talk to each other. All other APIs are for
 * clients.
 */
const internalKeys = new Set([4, 5, 6, 7, 52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82])

/**
 * The first and last version that Kafka 4.4 advertises, by API key. The map contains only the APIs for which
 * Kafka also defines versions that it does not advertise.
 */
const advertised = new Map<number, readonly [number, number]>([
  [0, [0, 13]],
  [22, [0, 5]],
])

function apisPage(served: readonly KafkaHandler[]): string {
  const byKey = new Map(served.map(entry => [entry.api.key, entry]))
  const forClients = apis.filter(({ key }) => !internalKeys.has(key))
  const rows = forClients.map(({ key, name, versions }) => {
    const entry = byKey.get(key)
    const kafka = range(advertised.get(key) ?? versions)
    return entry
      ? `| ${key} | ${name} | ${kafka} | ${range(entry.versions)} | ${cell(rightText(name))} | ${cell(entry.notes)} |`
      : `| ${key} | ${name} | ${kafka} | – | | not supported, not advertised |`
  })
  const ownRows = served
    .filter(({ api }) => isOwnApi(api))
    .map(({ api, notes }) => `| ${api.name} | ${api.key} | ${cell(rightText(api.name))} | ${cell(notes)} |`)
  return `${generated}# APIs

This page lists the Kafka APIs and versions that Loggerhead supports: ${forClients.filter(({ key }) => byKey.has(key)).length} of the ${rows.length} client APIs in Kafka 4.4.
ApiVersions advertises only what is supported, so a client notices immediately if something is missing.

The permissions apply only if the cluster enforces [ACLs](../guides/authorization.md).

| Key | API | Kafka 4.4 | Loggerhead | Permissions | Notes |
| ---: | --- | --- | --- | --- | --- |
${rows.join('\n')}

## Loggerhead's own APIs

The \`loggerhead\` command uses these APIs, on the same listeners, for operations that Kafka lacks. ApiVersions lists them only if the request
includes the tagged field \`includeOwnApis\`, so other clients never see them. A proxy that parses the Kafka protocol must pass them through.

| API | Key | Permissions | Used by |
| --- | ---: | --- | --- |
${ownRows.join('\n')}
`
}

/** Describes the rights that an API needs, as in `READ on the group`. */
function rightText(api: string): string {
  const { cluster, transaction, group, topics, groups, settings, clusterSuffices, notes } = rightOf(api)
  const needed = [
    [cluster, 'the cluster'],
    [transaction, 'the transactional id'],
    [group ?? groups, 'the group'],
    [topics, 'the topic'],
    [settings, 'the topic, the group or the cluster'],
  ] as const
  const parts = needed.flatMap(([operation, what]) =>
    operation === undefined ? [] : `${operationName(operation)} on ${what}`,
  )
  const all = parts.join(' and ')
  const main = clusterSuffices === undefined ? all : `${all}, or on the cluster`
  return [main, notes].filter(Boolean).join('; ') || 'none'
}

function operationName(operation: number): string {
  return Object.entries(AclOperation).find(([, code]) => code === operation)![0]
}

const generated = '<!-- Written by `npm run docs`; change the source instead. -->\n\n'

function cell(text: string): string {
  return text.replaceAll('|', '\\|').replaceAll('*', '\\*')
}

function range([first, last]: readonly [number, number]): string {
  return first === last ? String(first) : `${first}–${last}`
}

if (import.meta.main) {
  const root = join(import.meta.dirname, '..')
  for (const [path, text] of generatedPages()) writeFileSync(join(root, path), text)
}
