/** Checks the names that users see against the conventions in docs/internals/services.md. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { expect, test } from 'vitest'
import { EVENT_BUS, HTTP_PORT, REGISTRY } from '../../src/cli/connect/services.ts'
import { servicePortsOf } from '../../src/embedded/broker-options.ts'
import { allPorts, allSettings, type Services } from '../../src/services/catalogue.ts'
import { SERVICES } from '../../src/services/index.ts'
import { loadAllCommands } from '../support/clients/command-line.ts'
import { listFiles, root } from '../support/harness/source-files.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')
const below = (command: Command): Command[] => command.commands.flatMap(one => [one, ...below(one)])
const pathOf = (one: Command): string => (one.parent ? `${pathOf(one.parent)} ${one.name()}`.trim() : '')
const has = (command: Command, flag: string) => command.options.some(({ long }) => long === flag)

const services = (SERVICES as Services).flatMap(({ port, ...rest }) => (port ? { ...rest, port } : []))
const settings = [...allSettings().values()].filter(({ name }) => name.startsWith('loggerhead.'))
const documented = settings.filter(({ setting }) => !setting.internal)
/** Another test compares this page with the metrics of running brokers. */
const rows = read('docs/reference/metrics.md').matchAll(/^\| `(loggerhead_\w+)` \| (\w+) \| ([^|]*)\|/gm)
const metrics = Array.from(rows, ([, name = '', kind, labels = '']) => ({ name, kind, labels }))
/** Those of `kv` are etcdctl's. */
const commands = below(await loadAllCommands()).filter(one => !/^kv (?!mirror)/.test(pathOf(one)))
const namesOf = (all: readonly { name: string }[]) => all.map(({ name }) => name)

/** Each rule returns the names that break it. */
const RULES: Record<string, () => string[]> = {
  'the settings of a service begin with the name of its port': () =>
    services.flatMap(({ settings, port }) =>
      Object.keys(settings).filter(name => !name.startsWith(`loggerhead.${port.name}.`)),
    ),
  'a port is opened by NAME.listeners, and by an option of createBroker': () =>
    namesOf(
      allPorts().filter(
        ({ name, setting }) => setting !== `loggerhead.${name}.listeners` || !(name in servicePortsOf({})),
      ),
    ),
  'a size says what it limits': () =>
    namesOf(documented).filter(
      name =>
        name.endsWith('.bytes') && !/\.(?:max|memory|cache|quota|disk\.(?:alert|reserve))\.bytes$/.test(name),
    ),
  'a budget follows the plural of those who share it': () =>
    namesOf(documented).filter(name => /(?<!s|\.kv|\.delivery)\.memory\.bytes$/.test(name)),
  'a duration says what it times': () =>
    namesOf(documented).filter(name => /(?<!timeout|interval|delay|lifetime)\.ms$/.test(name)),
  'a setting with a number ends in its unit, or in max': () =>
    namesOf(documented.filter(({ setting }) => /^(?:INT|LONG|SHORT|DOUBLE)$/.test(setting.type))).filter(
      name => !/\.(?:bytes|ms|ratio|port|bytes\.per\.second|(?<!\.(?:bytes|ms)\.)max)$/.test(name),
    ),
  'a boolean ends in enable or in an adjective, and nothing else does': () =>
    namesOf(
      documented.filter(
        ({ name, setting }) =>
          (setting.type === 'BOOLEAN') !==
          /\.(?:enable|public|optional|accepted|ignored|read\.only|dev)$/.test(name),
      ),
    ),
  'a choice between manual work, no work and more ends in mode': () =>
    namesOf(documented.filter(({ setting }) => /^one of .*\b(?:off|manual)\b/.test(setting.allowed))).filter(
      name => !name.endsWith('.mode'),
    ),
  'a path ends in file': () =>
    namesOf(documented.filter(({ setting }) => /^(?:PEM file|File) /.test(setting.doc!))).filter(
      name => !name.endsWith('.file'),
    ),
  'the only negative value is -1': () =>
    namesOf(
      documented.filter(({ setting }) => setting.type !== 'STRING' && setting.parse('-2')?.value === -2),
    ),
  'no setting is the beginning of another one, except for the parts of a secret': () =>
    namesOf(documented.filter(({ setting }) => setting.type !== 'PASSWORD')).filter(name =>
      documented.some(other => other.name.startsWith(`${name}.`) && other.name !== `${name}.file`),
    ),
  'every service can be switched off, also in the chart': () =>
    [...namesOf(allPorts()), 'console'].filter(
      name =>
        !allSettings().has(`loggerhead.${name}.enable`) ||
        !new RegExp(`^${name}:\n(?: +#.*\n)* +enabled:`, 'm').test(
          read('docker/helm/loggerhead/values.yaml'),
        ),
    ),
  'the metrics of a service begin with the name of its port': () =>
    services.flatMap(({ name, port }) =>
      listFiles(`src/services/${name}`)
        .filter(path => !path.includes('.test.'))
        .flatMap(path => read(path).match(/\bloggerhead_\w+/g) ?? [])
        .filter(metric => !new RegExp(`^loggerhead_(?:${port.name}_|limit_hits)`).test(metric)),
    ),
  'counters end in _total, and nothing else does': () =>
    namesOf(metrics.filter(({ name, kind }) => name.endsWith('_total') !== (kind === 'counter'))),
  'metrics count in bytes and seconds': () =>
    namesOf(metrics).filter(name => /_(?:ms|millis\w*|minutes|[km]i?b|percent)(?:_|$)/.test(name)),
  'labels have no synonyms': () =>
    namesOf(metrics.filter(({ labels }) => /`(?:outcome|cause|error|name|procedure|command)`/.test(labels)))
      // This one is older than the rule.
      .filter(name => name !== 'loggerhead_logins_total'),
  'verbs have no synonyms': () =>
    commands.map(pathOf).filter(path => / (?:ls|rm|del|add|new|inspect|destroy)$/.test(path)),
  'list and describe have --json': () =>
    commands.filter(one => /^(?:list|describe)$/.test(one.name()) && !has(one, '--json')).map(pathOf),
  'a command that asks has --yes': () =>
    commands.filter(one => /\bask\b/.test(one.description()) && !has(one, '--yes')).map(pathOf),
  'the option for a URL and its variable have the same name': () =>
    [REGISTRY, EVENT_BUS, HTTP_PORT]
      .filter(({ flag, variable }) => variable !== `LOGGERHEAD${flag.replace(/-+/g, '_').toUpperCase()}`)
      .map(({ flag }) => flag),
}

test('the rules see all services, settings, metrics and commands', () => {
  expect(services).toHaveLength(allPorts().length)
  for (const all of [settings, metrics, commands]) expect(all.length).toBeGreaterThan(100)
})

test.each(Object.keys(RULES))('%s', rule => expect(RULES[rule]!()).toEqual([]))
