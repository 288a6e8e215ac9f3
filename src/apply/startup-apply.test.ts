/**
 * Starts real brokers with a declaration.
 *
 * @module-tag system
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { freePort, launch, until } from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'

const START_MS = 60_000
const ENV = {
  LOGGERHEAD_SCHEMAS_LISTENERS: 'http://localhost:0',
  LOGGERHEAD_KV_LISTENERS: 'http://localhost:0',
}
const FILE = `
topics:
  orders: { partitions: 2, replicas: 3, schemas: { value: { text: '"string"', type: avro } } }
  small: { replicas: 1 }
users:
  app: { password: { env: APP_PASSWORD } }
`

/** Runs `loggerhead start` in a folder. `name` is that of its data folder and its log. */
function start(folder: string, name: string, args: string[], env: Record<string, string> = {}) {
  const log = join(folder, `${name}.log`)
  writeFileSync(log, '')
  const command = [join(root, 'bin/loggerhead.js'), 'start', '--dev', '--data', name, ...args]
  const program = launch(process.execPath, command, log, {
    cwd: folder,
    env: { ...process.env, ...ENV, ...env },
  })
  const stop = () => {
    program.kill('SIGKILL')
    return program.ended
  }
  onTestFinished(async () => void (await stop()))
  const text = () => readFileSync(log, 'utf8')
  const events = (event: string) =>
    text()
      .split('\n')
      .slice(0, -1)
      .filter(line => line.includes(`"event":"${event}"`))
      .map(line => JSON.parse(line))
  const ready = () => until(`${name} is ready`, () => events('ready')[0], START_MS)
  return { ended: program.ended, stop, text, events, ready }
}

async function topicsAt({ listeners }: { listeners: { port: number }[] }) {
  const { lines } = await runCommand(['topic', 'list', '--json', '-b', `localhost:${listeners[0]!.port}`])
  const topics: { name: string; partitions: number; replicas: number }[] = JSON.parse(lines[0]!)
  return topics
    .filter(({ name }) => name !== '_schemas')
    .map(one => `${one.name}:${one.partitions}:${one.replicas}`)
}

/** Returns a function that starts one of three nodes. A new cluster waits for its first `voters` nodes. */
async function clusterIn(folder: string, voters: number) {
  const peers = [await freePort(), await freePort(), await freePort()]
  return (id: number, env: Record<string, string>) =>
    start(folder, `node-${id}`, ['--http-port', '0'], {
      KAFKA_NODE_ID: String(id),
      KAFKA_LISTENERS: `PLAINTEXT://localhost:0,CONTROLLER://localhost:${peers[id - 1]}`,
      KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      KAFKA_CONTROLLER_QUORUM_VOTERS: peers
        .slice(0, voters)
        .map((port, at) => `${at + 1}@localhost:${port}`)
        .join(),
      LOGGERHEAD_CLUSTER_SECRET: 'a secret for this test',
      ...env,
    })
}

const ANY_PORTS = ['--port', '0', '--http-port', '0']

test('a broker is ready once it has the topics of the file and of KAFKA_CREATE_TOPICS, and logs them', async () => {
  const folder = await temporaryFolder()
  writeFileSync(join(folder, 'c.yaml'), FILE)
  const env = {
    LOGGERHEAD_APPLY_FILE: 'c.yaml',
    APP_PASSWORD: 'hunter2',
    KAFKA_CREATE_TOPICS: '007:3:1,small:9:1',
  }
  const broker = start(folder, 'data', ANY_PORTS, env)
  expect(await topicsAt(await broker.ready())).toEqual(['007:3:1', 'orders:2:1', 'small:1:1'])
  expect(broker.events('apply').map(({ resource }) => resource)).toEqual([
    'orders',
    'small',
    '007',
    'orders-value',
  ])
  expect(broker.text()).not.toMatch(/hunter2|unknown|no effect/)
})

test('a topic that the cluster refuses stops a first start, and is only a warning later', async () => {
  const folder = await temporaryFolder()
  const args = [...ANY_PORTS, '--set', 'loggerhead.partitions.max=10']
  const first = start(folder, 'data', args, { KAFKA_CREATE_TOPICS: 'a:1:1,b:11:1' })
  expect(await first.ended).toBe(2)
  expect(first.text()).toContain('KAFKA_CREATE_TOPICS: cannot create topic b')
  const second = start(folder, 'data', args, { KAFKA_CREATE_TOPICS: 'c:1:1' })
  expect(await topicsAt(await second.ready())).toEqual(['c:1:1'])
  await second.stop()
  const { http } = await start(folder, 'data', args, { KAFKA_CREATE_TOPICS: 'b:11:1' }).ready()
  const health = await fetch(`http://localhost:${http[0].port}/health/ready`)
  expect([health.status, await health.text()]).toEqual([
    200,
    expect.stringContaining('cannot create topic b'),
  ])
})

test('a start suggests apply only for the differences that apply can remove', async () => {
  const folder = await temporaryFolder()
  const first = start(folder, 'data', ANY_PORTS, { KAFKA_CREATE_TOPICS: 'fewer:2,more:2' })
  await first.ready()
  await first.stop()
  const second = start(folder, 'data', ANY_PORTS, { KAFKA_CREATE_TOPICS: 'fewer:1,more:3' })
  await second.ready()
  expect(second.events('apply-skipped')).toMatchObject([{ count: 1 }])
  expect(JSON.stringify(second.events('apply-notice'))).toContain('partitions cannot be removed')
})

test('--nodes refuses an invalid file before it makes a folder, and applies a valid one', async () => {
  const folder = await temporaryFolder()
  const args = [...ANY_PORTS, '--nodes', '3', '--apply', 'c.yaml']
  writeFileSync(join(folder, 'c.yaml'), 'topics:\n  a:\n    config: { retention: 1 }')
  const refused = start(folder, 'data', args)
  expect([await refused.ended, existsSync(join(folder, 'data'))]).toEqual([2, false])
  expect(refused.text()).toContain('c.yaml:3:15: topic a: Unknown topic config name: retention')

  writeFileSync(join(folder, 'c.yaml'), FILE)
  const cluster = start(folder, 'data', args, { APP_PASSWORD: 'hunter2' })
  expect(await topicsAt(await cluster.ready())).toEqual(['orders:2:3', 'small:1:1'])
  expect([cluster.events('first-users').length, cluster.events('apply-refused')]).toEqual([1, []])
})

test('two brokers become ready, and finish when a third one joins without a file', async () => {
  const folder = await temporaryFolder()
  writeFileSync(join(folder, 'c.yaml'), FILE)
  const startNode = await clusterIn(folder, 1)
  const env = { LOGGERHEAD_APPLY_FILE: 'c.yaml', APP_PASSWORD: 'hunter2' }
  const [one, two] = [startNode(1, env), startNode(2, env)]
  const [ready] = await Promise.all([one.ready(), two.ready()])
  expect(await topicsAt(ready)).toEqual(['small:1:1'])
  expect(one.events('apply-deferred')).toHaveLength(1)
  const health = () =>
    fetch(`http://localhost:${ready.http[0].port}/health/ready`).then(answer => answer.text())
  expect(await health()).toContain('cannot create topic orders')

  startNode(3, {})
  await expect.poll(() => topicsAt(ready), { timeout: START_MS }).toEqual(['orders:2:3', 'small:1:1'])
  await expect.poll(health, { timeout: START_MS }).toContain('{"name":"apply","ok":true}')
})

test('a broker with a longer file restarts while another one is down', async () => {
  const folder = await temporaryFolder()
  writeFileSync(join(folder, 'c.yaml'), FILE)
  const startNode = await clusterIn(folder, 3)
  const nodes = [1, 2, 3].map(id => startNode(id, {}))
  await Promise.all(nodes.map(node => node.ready()))
  await Promise.all(nodes.slice(1).map(node => node.stop()))
  const restarted = startNode(2, {
    LOGGERHEAD_APPLY_FILE: 'c.yaml',
    APP_PASSWORD: 'hunter2',
    KAFKA_CREATE_TOPICS: 'pair:3:2',
  })
  const ready = await restarted.ready()
  await expect
    .poll(() => topicsAt(ready), { timeout: START_MS })
    .toEqual(['orders:2:3', 'pair:3:2', 'small:1:1'])
})
