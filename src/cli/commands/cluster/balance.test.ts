import { rmSync } from 'node:fs'
import { afterEach, expect, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../../test/support/fixtures/live-broker.ts'
import { type ClusterOptions, createCluster, type EmbeddedCluster } from '../../../index.ts'

const open: EmbeddedCluster[] = []
afterEach(async () => {
  for (const cluster of open.splice(0)) await cluster.close()
})

async function start(options: ClusterOptions) {
  const cluster = await createCluster(options)
  open.push(cluster)
  const cli = (line: string, input = '') =>
    runCommand([...line.split(' '), '-b', cluster.brokers.join()], { input, isTyped: input !== '' })
  const places = async (topic: string): Promise<number[][]> => {
    const { lines } = await cli(`topic describe ${topic} --json`)
    return JSON.parse(lines[0]!)[0].partitions.map(({ replicas }: { replicas: number[] }) => replicas)
  }
  return { cluster, cli, places }
}

test('cluster balance raises the number of replicas, and empties a broker', { tags: 'system' }, async () => {
  const { cluster, cli, places } = await start({})
  await cli('topic create orders -p 6 -r 1')
  const before = await places('orders')
  const shown = await cli('cluster balance --replicas 3 --dry')
  expect(shown.lines[0]).toBe('PARTITIONS TO CHANGE  6')
  expect(shown.lines[1]).toBe('REPLICAS TO COPY      12')
  expect(shown.lines).toContainEqual(expect.stringMatching(/^ +1 +2 → 6 +2$/))
  expect(shown.lines).toContainEqual(expect.stringMatching(/^orders-0 +\d +\d,\d,\d$/))
  const refused = await cli('cluster balance --replicas 3')
  expect(refused).toMatchObject({ code: 1, lines: [] })
  expect(refused.notes.at(-1)).toBe('nothing was changed; add --yes to proceed without confirmation')
  expect(await places('orders')).toEqual(before)

  expect(await cli('cluster balance --replicas 3', 'y\n')).toMatchObject({
    code: 0,
    lines: ['6 partitions moved.'],
  })
  for (const replicas of await places('orders')) expect(replicas.toSorted()).toEqual([1, 2, 3])
  expect((await cli('cluster balance --yes')).lines).toEqual(['No partitions need to move.'])

  expect(await cli('cluster balance --without 3 --yes')).toMatchObject({
    code: 2,
    notes: ['topic orders has 3 replicas, but only 2 brokers are left: add --replicas 2'],
  })
  const emptied = await cli('cluster balance --without 3 --replicas 2 --yes --json')
  expect(JSON.parse(emptied.lines[0]!)).toMatchObject({ done: true, partitions: 6, copies: 0 })
  for (const replicas of await places('orders')) expect(replicas.toSorted()).toEqual([1, 2])
  const led = [0, 1, 2, 3, 4, 5].map(partition => cluster.leaderOf('orders', partition))
  expect(led.toSorted()).toEqual([1, 1, 1, 2, 2, 2])
})

test('cluster balance names partitions without a leader, and moves the others', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const { cluster, cli, places } = await start({ dataDir })
  await cli('topic create orders -p 3 -r 1')
  const id = cluster.leaderOf('orders', 0)!
  await cluster.kill(id)
  rmSync(`${dataDir}/${id}`, { recursive: true })
  await cluster.start(id)
  await expect.poll(async () => (await cli('cluster balance --dry')).code, { timeout: 20_000 }).toBe(0)

  const { code, notes } = await cli('cluster balance --replicas 3 --yes --timeout 2')
  expect(code).toBe(1)
  expect(notes.join('\n')).toMatch(/^1 partition cannot move without a leader: orders-0\n.*recover --empty/s)
  expect((await places('orders')).map(({ length }) => length)).toEqual([1, 3, 3])

  expect((await cli('cluster recover --empty --yes')).code).toBe(0)
  expect(await cli('cluster balance --replicas 3 --yes')).toMatchObject({ code: 0, notes: [] })
  expect((await places('orders')).map(({ length }) => length)).toEqual([3, 3, 3])
})

test('cluster balance --topic hands a topic back to the balancer', { tags: 'system' }, async () => {
  const config = { 'loggerhead.balance.mode': 'all', 'loggerhead.balance.delay.ms': 200 } as const
  const { cli, places } = await start({ config })
  await cli('topic create placed -p 3 -r 1')
  await cli('topic create free -p 3 -r 1')
  const before = await places('placed')
  for (const [index, [id]] of before.entries())
    await cli(`cluster reassign start placed -p ${index} --to ${id}`)
  await cli('cluster balance --topic placed --yes')
  // Broker 1 now has too many, and only the partition of `placed` can make room.
  await cli('cluster reassign start free --to 1')
  await expect.poll(async () => (await places('placed')).flat(), { timeout: 20_000 }).not.toContain(1)
})

test('cluster balance refuses what the brokers cannot do, and says what to do instead', async () => {
  const { cluster, cli } = await start({ topics: ['orders'] })
  const notes = async (args: string) => (await cli(`cluster balance --yes ${args}`)).notes
  expect(await notes('--replicas 4')).toEqual([
    '--replicas 4: there are only 3 brokers that can host partitions',
  ])
  expect(await notes('--without 7')).toEqual(['--without 7: there is no such broker'])
  expect(await notes('--topic order')).toEqual(['there is no topic order, did you mean orders?'])
  await cluster.kill(2)
  expect(await notes('--timeout 20')).toEqual([
    'broker 2 is unreachable: restart it, or move its partitions to other brokers with --without 2',
  ])
})

test('cluster balance has nothing to do for a single broker', async () => {
  const { broker } = await startLiveBroker({ topics: ['orders'] })
  const { code, lines } = await runCommand(['cluster', 'balance', '-b', broker.address])
  expect({ code, lines }).toEqual({ code: 0, lines: ['No partitions need to move.'] })
})
