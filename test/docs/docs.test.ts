import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { expect, test } from 'vitest'
import { generatedPages } from '../../scripts/docs.ts'
import { guides } from '../support/harness/guides.ts'
import { findDeadLinks } from '../support/harness/markdown-links.ts'
import { listFiles, root } from '../support/harness/source-files.ts'

const pages = generatedPages()
const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

test.each([...pages])('%s is current (otherwise run: npm run docs)', (path, text) => {
  expect(read(path)).toBe(text)
})

test('the page of APIs lists all APIs for clients', () => {
  expect(pages.get('docs/reference/apis.md')!.match(/^\| \d+ \|/gm)).toHaveLength(79)
})

test('the introductory pages name only settings that exist', () => {
  const text = [
    'README',
    'docs/concepts',
    'docs/faq',
    'docs/troubleshooting',
    'docs/reference/kafka-differences',
  ]
    .map(name => read(`${name}.md`))
    .join('')
  const known = pages.get('docs/reference/configuration.md')!
  const settings = text.match(/(?<=`)(?:log|loggerhead|auto|num|advertised)\.[a-z.]+(?=[`=])/g)!
  // That one is a setting of consumers.
  expect(settings.filter(name => !known.includes(`\`${name}\``))).toEqual(['auto.offset.reset'])
})

test('every page is listed in the index of its folder, or else in docs/README.md', () => {
  const pages = listFiles().filter(path => /^docs\/.*\.md$/.test(path) && path !== 'docs/README.md')
  const findings = pages.filter(path => {
    const own = posix.join(posix.dirname(path), 'README.md')
    const index = own !== path && pages.includes(own) ? own : 'docs/README.md'
    return !read(index).includes(`](${posix.relative(posix.dirname(index), path)})`)
  })
  expect(findings).toEqual([])
})

test('exactly the guides of previews say that they are', () => {
  const [, previews] = /^## Previews$(.*?)^## /ms.exec(read('docs/reference/compatibility.md'))!
  const listed = [...previews!.matchAll(/\.\.\/guides\/([\w.-]+)/g)].map(([, name]) => name)
  const marked = guides.filter(({ introduction }) => introduction.includes('compatibility.md#previews'))
  expect(marked.map(({ name }) => name).toSorted()).toEqual(listed.toSorted())
})

test('the README has fewer than 250 lines', () => {
  expect(read('README.md').split('\n').length).toBeLessThan(250)
})

// test/docs/guides.test.ts runs these programs.
test.each(guides)('$name begins with a program, after a few sentences', ({ introduction, language }) => {
  expect(['sh', 'js', 'ts']).toContain(language)
  expect(introduction).not.toMatch(/^##/m)
  expect(introduction.split(/\s+/).length).toBeLessThan(70)
})

test("no page and no message sends the reader to Kafka's tools, which need a JVM", () => {
  const tool =
    /\bkafka-(?:[a-z-]+\.sh|topics|configs|acls|features|transactions|metadata-quorum|cluster (?:unregister|cluster-id)|(?:console|consumer|reassign|leader|delegation|log|client|delete|dump|get)-[a-z]+)\b/
  /** The lines that may name a tool, and why. */
  const allowed: [page: RegExp, line: RegExp][] = [
    // Records of decisions, and of changes, compare with Apache Kafka.
    [/^docs\/decisions\/|^CHANGELOG/, /./],
    // The reader comes from Apache Kafka, and has it.
    [/^docs\/guides\/(?:import|mirror[a-z-]*)\.md$/, /./],
    [/^docs\/formats\/record-batch\.md$/, /--bootstrap-server OLD:/],
    [/^docs\/reference\/performance\.md$/, /^- \*\*Settings\.\*\* Kafka runs/],
    // These lines only say that the tools, or their names, work too.
    [/^docs\/guides\/authorization\.md$/, /ACLs are the same as in Apache Kafka/],
    [/^docs\/reference\/cluster\.md$/, /^\*\*Choosing voters yourself/],
    // The image has aliases with these names, which need no JVM.
    [/^docs\/reference\/docker\.md$/, /^\| `kafka-[a-z-]+` \|/],
    [/^docs\/guides\/docker\.md$/, /^docker compose exec /],
    [/^src\/cli\/kafka-tools\//, /./],
  ]
  const findings = listFiles()
    .filter(path => /\.md$|^src\/.*(?<!\.test)\.ts$/.test(path) && !/^compat-tests\/|\/testdata\//.test(path))
    .flatMap(path =>
      read(path)
        .split('\n')
        .filter(
          line => tool.test(line) && !allowed.some(([page, text]) => page.test(path) && text.test(line)),
        )
        .map(line => `${path}: ${line}`),
    )
  expect(findings).toEqual([])
})

test('links between pages lead somewhere', () => {
  const pages = listFiles().filter(path => path.endsWith('.md') && !path.includes('/testdata/'))
  expect(findDeadLinks(root, pages)).toEqual([])
})

test.each([
  ['README.md', 'compat-tests/embedded/orders.test.ts'],
  ['docs/guides/embedding.md', 'compat-tests/embedded/outage.test.ts'],
  ['docs/guides/embedding.md', 'compat-tests/embedded/started-once.test.ts'],
  ['docs/guides/embedding.md', 'compat-tests/embedded/cluster.test.ts'],
  ['docs/guides/embedding.md', 'compat-tests/embedded/registry.test.ts'],
  ['docs/guides/embedding.md', 'compat-tests/embedded/node-test.ts'],
  ['docs/guides/embedding.md', 'compat-tests/embedded/jest-orders.ts'],
  ['docs/guides/store.md', 'compat-tests/embedded/store-orders.ts'],
])('%s contains %s as it is run', (page, example) => {
  expect(read(page)).toContain(`\`\`\`ts\n${read(example)}\`\`\``)
})

test.each([
  ['src/embedded/broker-options.ts', 'BrokerOptions'],
  ['src/embedded/cluster-options.ts', 'ClusterOptions'],
  ['src/embedded/contents.ts', 'Contents'],
  ['src/embedded/embedded-broker.ts', 'EmbeddedBroker'],
  ['src/embedded/embedded-cluster.ts', 'EmbeddedCluster'],
  ['src/broker/faults/fault-injector.ts', 'Faults'],
  ['src/broker/faults/fault.ts', 'FaultOptions'],
  ['src/broker/faults/fault.ts', 'Fault'],
  ['src/embedded/topics.ts', 'TopicView'],
  ['src/embedded/topics.ts', 'PartitionView'],
  ['src/embedded/groups.ts', 'GroupView'],
  ['src/embedded/groups.ts', 'GroupMemberView'],
  ['src/embedded/groups.ts', 'GroupOffset'],
  ['src/protocol/new-record.ts', 'NewRecord'],
  ['src/embedded/records.ts', 'ReadOptions'],
  ['src/embedded/kv/entry.ts', 'KvEntry<Text = string>'],
  ['src/embedded/kv/key-values.ts', 'KeyValues<Text = string>'],
  ['src/embedded/kv/key-values.ts', 'KvListOptions'],
  ['src/embedded/kv/key-values.ts', 'KvWrite<Text = string>'],
  ['src/embedded/kv/lease.ts', 'KvLease'],
  ['src/embedded/kv/lease.ts', 'KvLeaseOptions'],
  ['src/embedded/kv/watch.ts', 'KvWatchOptions'],
  ['src/embedded/kv/watch.ts', 'KvDeletion<Text = string>'],
])('docs/reference/embedding.md describes all members of %s, %s', (path, name) => {
  const [, body] = new RegExp(`^export interface ${name} .*?{\\n(.*?)^}`, 'ms').exec(read(path))!
  const members = [...body!.matchAll(/^ {2}(?:readonly )?(\w+)\??[(:<]/gm)].map(([, member]) => member!)
  expect(members.length).toBeGreaterThan(0)
  const page = read('docs/reference/embedding.md')
  expect(members.filter(member => !new RegExp(`\\b${member}\\b`).test(page))).toEqual([])
})
