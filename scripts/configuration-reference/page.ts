/** Generates `docs/reference/configuration.md` from the table of settings. */

import { ACCEPTED_LOSS } from '../../src/cluster/partitions/loss-record.ts'
import { FINISHED_RETENTION } from '../../src/protocol/queue-topics.ts'
import { findUnit } from '../../src/protocol/setting-units.ts'
import { allPorts, allSettings } from '../../src/services/catalogue.ts'
import { parseEndpoint } from '../../src/services/endpoints.ts'
import type { PortDescription } from '../../src/services/port.ts'
import type { SettingsTableEntry } from '../../src/settings/broker-settings.ts'
import { clientMetricsSettings } from '../../src/settings/client-metrics-settings.ts'
import { findGroupDefault, groupSettings } from '../../src/settings/group-settings.ts'
import { schemaSettings } from '../../src/settings/schema-settings.ts'
import type { Setting } from '../../src/settings/setting.ts'
import { sourceSettings } from '../../src/settings/tiering/source-settings.ts'
import { findTopicSetting, topicSettings, whyIgnored } from '../../src/settings/topic-settings.ts'
import { ESSENTIALS, findSectionEntry, SECTIONS, type Section } from './sections.ts'

/** Returns the users' settings that have an effect, or those that are ignored for a reason. */
export function publicSettings(reason?: SettingsTableEntry['ignored']): SettingsTableEntry[] {
  return [...allSettings().values()].filter(({ setting, ignored }) => !setting.internal && ignored === reason)
}

export function configurationPage(): string {
  return `# Configuration

Loggerhead uses Kafka's setting names and, with [a few exceptions](#differences-from-kafkas-defaults), its defaults. Its own settings start with
\`loggerhead.\`. Most deployments need only [twenty settings](#the-twenty-settings-that-matter-most); the rest are
[grouped by task](#all-broker-settings).

## Where to put settings

Each source overrides the ones before it:

1. A \`server.properties\` file, passed with \`--config FILE\`.
2. Environment variables. \`KAFKA_LOG_DIRS\` sets \`log.dirs\`, and \`LOGGERHEAD_HTTP_PORT\` sets \`loggerhead.http.port\`. Write \`__\` for an
   underscore and \`___\` for a hyphen.
3. Command-line options: \`--set name=value\`, and the shortcuts \`--port\`, \`--host\`, \`--http-port\`, \`--data\`, \`--dev\`, \`--log-level\`,
   \`--enable\` and \`--disable\`.
4. The options of \`createBroker\`, for an embedded broker.

\`loggerhead config\` shows the settings that differ from the defaults and where each came from; add \`--all\` to see every setting. Some settings
can also be [changed at runtime](#changing-settings-while-the-broker-runs). Values can [come from variables and files](security.md#secrets-in-the-settings).

## The twenty settings that matter most

The defaults suit one broker on your own machine. Review these before you run it anywhere else. [Going to production](../guides/production.md)
has a complete example.

${Object.entries(ESSENTIALS).map(essentialsText).join('\n\n')}

${RULES}

## Switching services on and off

${table(
  ['Service', 'NAME', 'Port', 'Default'],
  [
    ...allPorts().map(switchRow),
    ['Console', '`console`', 'same as `http`', 'on'],
    ['Health checks and metrics', '`http`', settingOf('loggerhead.http.port').default!, 'on'],
  ],
)}

Set \`loggerhead.NAME.enable\` to \`true\` or \`false\`, or list services on the command line: \`loggerhead start --enable s3,events --disable kv\`.
The Helm chart uses \`NAME.enabled\`, and \`createBroker\` has [an option](embedding.md) for each service.

Disabling a service closes its port, regardless of its other settings, and keeps its data. An enabled service listens on \`localhost\`, or on all
interfaces in the Docker image. To choose the addresses or use TLS, set \`loggerhead.NAME.listeners\`, which also enables the service.

## All broker settings

Settings marked *dynamic* can be [changed at runtime](#changing-settings-while-the-broker-runs). Those marked *must agree* should have
[the same value on all brokers](#settings-that-must-agree). Sizes and durations are shown with [units](#sizes-and-durations).

${SECTIONS.map(sectionText).join('\n\n')}

${overridesText()}

## Differences from Kafka's defaults

The difference that matters most is \`log.flush.interval.messages\`: Loggerhead [syncs records to disk](#durability) before it acknowledges them.

${table(['Setting', 'Kafka', 'Loggerhead'], [...allSettings().values()].flatMap(differenceRows))}

## Kafka settings that have no effect

The broker accepts, validates and reports these settings, so that an existing Kafka configuration loads. If you set one, the broker logs it once. A value
that would restrict something [stops the start](security.md#restrictions-that-cannot-be-enforced) instead.

### Features that are not implemented

${names(publicSettings('planned'))}

### Parts of Kafka that Loggerhead does not have

${names(publicSettings('unneeded'))}
`
}

const RULES = `## Sizes and durations

| Kind | Units | Examples |
| --- | --- | --- |
| Size | \`KiB\`, \`MiB\`, \`GiB\`, \`TiB\` | \`log.retention.bytes=4GiB\` |
| Duration | \`ms\`, \`s\`, \`m\` (minutes), \`h\`, \`d\` | \`retention.ms=1d12h\`, \`log.retention.hours=7d\` |

Sizes are always powers of 1024, so \`4G\`, \`4GB\` and \`4Gi\` all mean \`4GiB\`. A plain number uses the unit in the setting's name. Other values
are converted to that unit, and rejected if the result is not a whole number.

Units work in all the sources above, in the console, and in the commands that change topic settings, group settings and quotas, even against
Apache Kafka. Brokers store and report plain numbers, and other Kafka clients must send plain numbers.

## Misspelled settings

An invalid value stops the broker from starting, with an error that shows the setting, its value, its source and the allowed values. Some wrong
names do too: a broker that ignored \`LOGGERHEAD_S3_SECRET_KEY\` would serve S3 without a key. These mistakes cause exit code 2 and a suggested correction:

- An unknown name that starts with \`loggerhead.\`, \`LOGGERHEAD_\` or a misspelling of either.
- A near miss of one of Kafka's security settings, such as \`authorizer.class\` or \`KAFKA_SSL_CLIENT_AUHT\`, with or without a listener prefix.
- A security setting that has become part of another value in the file, for example because the previous line ends in a backslash.

Other unknown names are accepted and logged once, since Kafka configurations often contain settings for plugins. Variables that Kubernetes and
Docker set for services, and those of [the command line](cli.md), are ignored.

\`--port\` and \`--host\` replace \`listeners\` with a single plaintext listener, so they are rejected if \`listeners\` specifies TLS or authentication.

## Changing settings while the broker runs

Use \`loggerhead config set\`, or IncrementalAlterConfigs or AlterConfigs from any admin client. You can change the settings of topics, groups and
client metrics, log levels, and broker settings marked *dynamic*. As in Kafka, changes to other broker settings are rejected. A broker setting
applies either to one broker, given by its id, or to all of them, given by an empty name (\`--entity-default\`).

A change has taken effect by the time the response arrives. Except for log levels, it is stored in the metadata log and survives a restart. The
most specific value wins: the topic's, then this broker's, the cluster-wide one, the startup configuration, and finally the default.

The values of passwords and of unknown settings are never displayed.

## Settings that must agree

Give settings marked *must agree* the same value on all brokers. While the values differ, \`loggerhead cluster health\` and \`/health/ready\` report
the setting and the brokers concerned. The brokers stay ready, so you can change such a setting with a rolling restart.

In the meantime, data is deleted only if every registered broker would delete it. A longer retention therefore takes effect with the first
restarted broker, and a shorter one with the last. Brokers that are down still count until you remove them; controller-only nodes do not.`

/** Returns the sections about the settings of topics, groups and client metrics. */
function overridesText(): string {
  const head = ['Setting', 'Default', 'Allowed values']
  const topicTable = (settings: readonly string[]) => table(head, settings.map(topicRow))
  const ofGroups = Object.entries(groupSettings).map(([name, setting]) =>
    overrideRow(name, setting, findGroupDefault(name)),
  )
  const ofMetrics = Object.entries(clientMetricsSettings).map(([name, setting]) => overrideRow(name, setting))
  return `## Topic settings

Change these with \`loggerhead config set topic NAME SETTING=VALUE\`. Most of them override a broker setting, which is described above and
provides the default.

${topicTable(Object.keys(topicSettings))}

This is the age at which [jobs](queues.md) expire once all share groups of the topic have finished them. -1 means never, and -2 means the
broker's \`log.retention.ms\`:

${topicTable([FINISHED_RETENTION])}

These make the broker [validate records against the schema registry](schemas.md#record-validation):

${topicTable(Object.keys(schemaSettings))}

These record where a topic was [mounted or restored from](tiered-storage.md), and which [data loss](damage.md) an operator has accepted:

${topicTable([...Object.keys(sourceSettings), ACCEPTED_LOSS])}

## Group settings

These apply to individual [consumer groups, streams groups](../guides/groups.md) and [share groups](../guides/queues.md). Change them with
\`loggerhead config set group NAME SETTING=VALUE\`. Broker settings such as \`group.consumer.min.session.timeout.ms\` narrow the allowed values.

${table(head, ofGroups)}

## Client metrics settings

A client metrics subscription (KIP-714) selects the \`metrics\` to send, the clients that \`match\`, and an interval from 100 ms to one hour.

${table(head, ofMetrics)}`
}

function settingOf(name: string): Setting {
  return allSettings().get(name)!.setting
}

function essentialsText([title, advice]: [string, Readonly<Record<string, string>>]): string {
  const items = Object.entries(advice).map(([name, text]) => {
    const { default: fallback } = settingOf(name)
    return `- **${code(name)}**${fallback ? ` (default ${valueText(name, fallback)})` : ''}. ${text}`
  })
  return `### ${title}\n\n${items.join('\n')}`
}

function sectionText({ title, introduction, settings }: Section): string {
  const all = publicSettings().map(entry => ({ ...entry, listedAs: findSectionEntry(entry.name) }))
  const rows = settings
    .flatMap(entry => all.filter(({ listedAs }) => listedAs === entry))
    .map(({ name, setting }) => [code(name), valueText(name, setting.default), descriptionOf(setting)])
  return `### ${title}\n\n${introduction}\n\n${table(['Setting', 'Default', 'Description'], rows)}`
}

function descriptionOf(setting: Setting): string {
  const isObvious = setting.type === 'BOOLEAN' || setting.allowed === 'text'
  const values = isObvious ? '' : `Values: ${allowedText(setting)}.`
  const marks = [setting.dynamic && 'dynamic', setting.mustAgree && 'must agree'].filter(Boolean).join(', ')
  return [prose(setting.doc!), values, marks && `*(${marks})*`].filter(Boolean).join(' ')
}

/** Returns the allowed values, without the bounds that only follow from the size of an INT or a LONG. */
function allowedText({ allowed }: Setting): string {
  const shortened = allowed
    .replace(/ from -(?:2147483648|9223372036854775808) to \d+$/, '')
    .replace(/^a whole number from (-?\d+) to (?:2147483647|9223372036854775807)\b/, '$1 or more')
    .replace(/^a whole number from /, '')
    .replace(/, $/, ', or empty')
  return prose(shortened)
}

/** Puts names of settings, URLs and patterns in code spans, which Markdown neither links nor emphasizes. */
function prose(text: string): string {
  const literal =
    /`[^`]+`|(?<=^|[\s(])(?:\w+:\/\/|__|--|RULE:|loggerhead_|\*|[a-z]+\.[a-z*])\S*?(?=[.,;:)]*(?:\s|$))/g
  return text.replace(literal, found => (found.startsWith('`') ? found : code(found)))
}

const SIZE_UNITS = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 }
const TIME_UNITS = { d: 864e5, h: 36e5, m: 6e4, s: 1e3 }
const MILLISECONDS: Readonly<Record<string, number>> = {
  milliseconds: 1,
  seconds: 1e3,
  minutes: 6e4,
  hours: 36e5,
}

/** Returns a value as a user would write it: with the largest unit that represents it exactly. */
export function withUnit(name: string, text: string): string {
  const unit = findUnit(name)
  const amount = Number(text) * (MILLISECONDS[unit ?? ''] ?? 1)
  if (unit === undefined || amount <= 0 || !Number.isSafeInteger(amount)) return text
  const units = Object.entries(unit in MILLISECONDS ? TIME_UNITS : SIZE_UNITS)
  const fitting = units.find(([, size]) => amount % size === 0)
  return fitting ? `${amount / fitting[1]}${fitting[0]}` : text
}

function valueText(name: string, text: string | null): string {
  if (text === '9223372036854775807') return '2^63−1'
  return text === null ? 'unset' : text === '' ? 'empty' : code(withUnit(name, text))
}

function switchRow({ name, title, setting }: PortDescription): string[] {
  const { default: fallback, devDefault, usualAddress } = settingOf(setting)
  const state = fallback ? 'on' : devDefault ? 'off; on with `--dev`' : 'off'
  const service = title.replace(/^the (.)/, (_, first: string) => first.toUpperCase())
  return [service, code(name), String(parseEndpoint(usualAddress!.plain).port), state]
}

function differenceRows({ name, setting, ignored }: SettingsTableEntry): string[][] {
  if (setting.internal || setting.kafkaDefault === undefined) return []
  const ours = `${valueText(name, setting.default)}${ignored ? ' (no effect)' : ''}`
  return [[code(name), valueText(name, setting.kafkaDefault), ours]]
}

function topicRow(name: string): string[] {
  const { broker, setting } = findTopicSetting(name)!
  const [label, ...rest] = overrideRow(name, setting, broker)
  return [whyIgnored(name) ? `${label} (no effect)` : label!, ...rest]
}

function overrideRow(name: string, setting: Setting, broker?: string | null): string[] {
  const fallback = broker ? `from ${code(broker)}` : valueText(name, setting.default)
  return [code(name), fallback, allowedText(setting)]
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [head, head.map(() => '---'), ...rows].map(line).join('\n')
}

function names(entries: readonly SettingsTableEntry[]): string {
  return entries.map(({ name }) => code(name)).join(', ')
}

function code(text: string): string {
  return `\`${text}\``
}
