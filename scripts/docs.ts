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
import { ACCEPTED_LOSS } from '../src/cluster/partitions/loss-record.ts'
import { apis } from '../src/protocol/catalogue.ts'
import { isOwnApi } from '../src/protocol/schema.ts'
import { AclOperation } from '../src/security/acl.ts'
import { allPorts, allSettings } from '../src/services/catalogue.ts'
import { parseEndpoint } from '../src/services/endpoints.ts'
import { OPERATIONS } from '../src/services/objects/s3/operations/index.ts'
import type { PortDescription } from '../src/services/port.ts'
import type { SettingsTableEntry } from '../src/settings/broker-settings.ts'
import { clientMetricsSettings } from '../src/settings/client-metrics-settings.ts'
import { findGroupDefault, groupSettings } from '../src/settings/group-settings.ts'
import { schemaSettings } from '../src/settings/schema-settings.ts'
import { sourceSettings } from '../src/settings/tiering/source-settings.ts'
import { findTopicSetting, topicSettings, whyIgnored } from '../src/settings/topic-settings.ts'
import { apiPages } from './api-reference/pages.ts'
import { dashboards } from './dashboards.ts'

/** Returns the text of each generated file, by its path in the repository. */
export function generatedPages(): ReadonlyMap<string, string> {
  return new Map([
    ['docs/reference/apis.md', apisPage(handlers)],
    ['docs/reference/configuration.md', configurationPage()],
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
  const head = '| Operation | Request | Right |\n'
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

Kafka 4.4 has ${rows.length} APIs for clients. Loggerhead supports ${forClients.filter(({ key }) => byKey.has(key)).length} of them. ApiVersions does not advertise the others, so clients
notice at once: the Java client and Kafka's tools throw UnsupportedVersionException, kafkajs throws KafkaJSServerDoesNotSupportApiKey.

A user needs the rights in this table if the cluster has [access rules](../guides/authorization.md).

| Key | API | Kafka 4.4 | Loggerhead | Rights | Notes |
| ---: | --- | --- | --- | --- | --- |
${rows.join('\n')}

## Loggerhead's own APIs

The command uses these on the same listeners, for operations that Kafka lacks. ApiVersions lists them only if the request has the tagged field
\`includeOwnApis\`, so other clients never see them. A proxy that parses Kafka's protocol must let them pass.

| API | Key | Rights | Used by |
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
  const all = parts.join(', and ')
  const main = clusterSuffices === undefined ? all : `${all}, or on the cluster`
  return [main, notes].filter(Boolean).join('; ') || 'none'
}

function operationName(operation: number): string {
  return Object.entries(AclOperation).find(([, code]) => code === operation)![0]
}

function configurationPage(): string {
  const all = [...allSettings().values()].filter(({ setting }) => !setting.internal)
  const ignoredAs = (reason: SettingsTableEntry['ignored']) => all.filter(({ ignored }) => ignored === reason)
  const isOwn = ({ name }: SettingsTableEntry) => name.startsWith('loggerhead.')
  return `${generated}# Configuration

Settings have Kafka's names and, except for the differences listed below, Kafka's defaults. They can be set in these places, where later ones
take precedence:

1. the defaults;
2. a file in the format of \`server.properties\` (\`--config FILE\`);
3. environment variables: \`KAFKA_LOG_DIRS\` is \`log.dirs\`, \`__\` means \`_\`, and \`___\` means \`-\`. \`LOGGERHEAD_HTTP_PORT\` is
   \`loggerhead.http.port\`;
4. options: \`--set name=value\`, and \`--port\`, \`--host\`, \`--http-port\`, \`--data\`, \`--dev\`, \`--log-level\`, \`--enable\`, \`--disable\`;
5. the options of \`createBroker\`, for an embedded broker.

\`--port\` and \`--host\` replace \`listeners\` by one plaintext listener. If that setting asks for TLS or a login, they are refused.

\`loggerhead config\` prints the settings that differ from the defaults and where each was set, and with \`--all\` every setting. An invalid value
prevents the start, and the error names the setting, its value, where it was set, and the allowed values.

## Misspelled settings

A broker that ignored \`LOGGERHEAD_S3_SECRET_KEY\` would serve S3 without a key. So these mistakes stop the start, with exit code 2 and a suggestion:

- any unknown name that begins with \`loggerhead.\` or \`LOGGERHEAD_\`, or with a typo of it. That includes names which were renamed or removed;
- a name that is close to one of Kafka's security settings, such as \`authorizer.class\` or \`KAFKA_SSL_CLIENT_AUHT\`, also for one listener;
- a security setting that a file makes part of another value, for example by a backslash at the end of the line before.

Any other unknown name is accepted and logged once, because files for Kafka often have settings of plugins. The variables that Kubernetes and
Docker set for services, and those of [the command line](cli.md), are ignored.

## Sizes and durations

| | Units | Examples |
| --- | --- | --- |
| size | \`KiB\`, \`MiB\`, \`GiB\`, \`TiB\`. All sizes are powers of 1024: \`4G\`, \`4GB\` and \`4Gi\` also mean \`4GiB\` | \`log.retention.bytes=4GiB\` |
| duration | \`ms\`, \`s\`, \`m\` (minutes), \`h\`, \`d\` | \`retention.ms=1d12h\`, \`log.retention.hours=7d\` |

A plain number has the unit in the setting's name. Any other value is converted to that unit, and is refused if the result is not a whole number.
Units work in all the places above, in the console, and in the commands that set topic settings, group settings and quotas, also against Apache Kafka.
Brokers store and report plain numbers, and other Kafka clients must send plain numbers.

## Switching services on and off

| Service | NAME | Port | Default |
| --- | --- | --- | --- |
${allPorts().map(switchRow).join('\n')}
| the console | \`console\` | that of \`http\` | on |
| health and metrics | \`http\` | ${allSettings().get('loggerhead.http.port')!.setting.default} | on |

Set \`loggerhead.NAME.enable\` to \`true\` or \`false\`, or name the services in \`loggerhead start --enable s3,events --disable kv\`. The Helm chart has
\`NAME.enabled\`, and \`createBroker\` has [an option](embedding.md) for each service.

\`false\` closes the port, whatever its other settings say, and keeps the service's data. \`true\` opens it on \`localhost\`, or in the image on all addresses.
To choose the addresses or to use TLS, set \`loggerhead.NAME.listeners\`, which also switches the service on.

## Changing settings while the broker runs

IncrementalAlterConfigs and AlterConfigs (\`loggerhead config set\`) change the settings of topics, groups and client metrics, the levels of
loggers, and the broker settings marked "running" below: for one broker by its id, or for all brokers by the empty name
(\`--entity-default\`). A change is in force when the response arrives. It is stored in the metadata log and survives a restart, except for the
levels of loggers. The order of precedence is: the topic, this broker, all brokers, the settings at the start, the default. Changes to other
broker settings are refused, as in Kafka.

The values of passwords and of unknown settings are never shown. If a setting without effect is set, the broker logs it once.

## Settings that must agree

Give the settings marked "must agree" the same value on all brokers. Each broker registers its values, and while they differ,
\`loggerhead cluster health\` and \`/health/ready\` name the setting and the brokers. The brokers stay ready, so you can change such a setting
with a rolling restart.

Meanwhile, data is deleted only if every registered broker's value would delete it. A longer retention takes effect with the first broker,
and a shorter one with the last. Brokers that are down count too, until you remove them. Nodes that are only controllers do not.

## Differences from Kafka's defaults

| Setting | Kafka | Loggerhead | |
| --- | --- | --- | --- |
${all
  .filter(({ setting }) => setting.kafkaDefault !== undefined)
  .map(differenceRow)
  .join('\n')}

The most important difference is \`log.flush.interval.messages\`: every acknowledged record is on disk. Other counts have the same meaning as in
Kafka. With 2^63−1, or with only a timer, records would be acknowledged before they are on disk. This takes effect only with
\`loggerhead.unsynced.acks.enable=true\` or \`--dev\`; otherwise it is logged and ignored. In a cluster, every
acknowledged record is on disk, whatever the settings say. Only [a local cluster in development mode](performance.md#on-macos) skips its syncs.

## Settings of Loggerhead

${settingTable(ignoredAs(undefined).filter(isOwn))}

## Settings of Kafka that have an effect

${settingTable(ignoredAs(undefined).filter(entry => !isOwn(entry)))}

## Topic settings

A setting of a topic takes precedence over the broker setting in the column "Default from". The last nine let the broker [check records against the schema registry](schemas.md#the-check-of-records).

| Topic setting | Type | Allowed | Default from | |
| --- | --- | --- | --- | --- |
${topicRows().join('\n')}

\`min.insync.replicas\` is limited to the number of replicas of a partition. On a single node, acks=all therefore always succeeds, as in Kafka.

## Group settings

These are for [consumer groups, streams groups](../guides/groups.md) and [share groups](../guides/queues.md). Broker settings such as group.consumer.min.session.timeout.ms narrow the allowed values.

| Group setting | Type | Allowed | Default from |
| --- | --- | --- | --- |
${groupRows().join('\n')}

## Settings of client metrics

| Setting | Type | Allowed | Default |
| --- | --- | --- | --- |
${clientMetricsRows().join('\n')}

## Settings of Kafka without effect in this version

These settings are accepted, checked and reported. Their features are not available yet.

${names(ignoredAs('planned'))}

## Settings of Kafka without effect here

These settings are accepted, checked and reported. They tune parts of Kafka that Loggerhead does not have.

${names(ignoredAs('unneeded'))}
`
}

const generated = '<!-- Written by `npm run docs`; change the source instead. -->\n\n'

function switchRow({ name, title, setting }: PortDescription): string {
  const { default: fallback, devDefault, usualAddress } = allSettings().get(setting)!.setting
  const state = fallback ? 'on' : devDefault ? 'off, but on with `--dev`' : 'off'
  return `| ${title} | \`${name}\` | ${parseEndpoint(usualAddress!.plain).port} | ${state} |`
}

function differenceRow({ name, setting, ignored }: SettingsTableEntry): string {
  const note = ignored ? 'no effect yet' : ''
  return `| \`${name}\` | ${code(setting.kafkaDefault ?? null)} | ${code(setting.default)} | ${note} |`
}

function settingTable(entries: readonly SettingsTableEntry[]): string {
  const rows = entries.map(({ name, setting }) => {
    const marks = [setting.dynamic && 'running', setting.mustAgree && 'must agree'].filter(Boolean)
    return `| \`${name}\` | ${code(setting.default)} | ${cell(setting.allowed)} | ${marks.join(', ')} | ${cell(setting.doc ?? '')} |`
  })
  return ['| Setting | Default | Allowed | | |', '| --- | --- | --- | --- | --- |', ...rows].join('\n')
}

function topicRows(): string[] {
  return [
    ...Object.keys(topicSettings),
    ...Object.keys({ ...schemaSettings, ...sourceSettings }),
    ACCEPTED_LOSS,
  ].map(name => {
    const { broker, setting } = findTopicSetting(name)!
    const source = broker === null ? code(setting.default) : code(broker)
    const ignored = whyIgnored(name)
    const note = ignored ? { planned: 'no effect yet', unneeded: 'no effect' }[ignored] : ''
    return `| \`${name}\` | ${setting.type} | ${cell(setting.allowed)} | ${source} | ${note} |`
  })
}

function groupRows(): string[] {
  return Object.entries(groupSettings).map(([name, setting]) => {
    const source = code(findGroupDefault(name) ?? setting.default)
    return `| \`${name}\` | ${setting.type} | ${cell(setting.allowed)} | ${source} |`
  })
}

function clientMetricsRows(): string[] {
  return Object.entries(clientMetricsSettings).map(
    ([name, { type, allowed, default: fallback }]) =>
      `| \`${name}\` | ${type} | ${cell(allowed)} | ${code(fallback)} |`,
  )
}

function names(entries: readonly SettingsTableEntry[]): string {
  return entries.map(({ name }) => `\`${name}\``).join(', ')
}

function code(text: string | null): string {
  return text === null || text === '' ? '' : `\`${text}\``
}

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
