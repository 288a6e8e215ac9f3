import { writeFileSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../../test/support/fixtures/live-broker.ts'
import { type ClusterOptions, createCluster } from '../../../index.ts'

function commandsFor(brokers: string) {
  const cli = (line: string, input = '') =>
    runCommand([...line.split(' '), '-b', brokers], { input, isTyped: input !== '' })
  const json = async (line: string) => JSON.parse((await cli(`${line} --json`)).lines[0]!)
  const places = async (topic: string): Promise<number[][]> =>
    (await json(`topic describe ${topic}`))[0].partitions.map(
      ({ replicas }: { replicas: number[] }) => replicas,
    )
  return { cli, json, places }
}

async function startCluster(options: ClusterOptions) {
  const cluster = await createCluster(options)
  onTestFinished(() => cluster.close())
  const commands = commandsFor(cluster.brokers.join())
  /** Creates a topic with one partition on these brokers. */
  const place = async (topic: string, brokers: number[]) => {
    await commands.cli(`topic create ${topic} -p 1 -r 1`)
    await commands.cli(`cluster reassign start ${topic} --to ${brokers}`)
    await commands.cli('cluster reassign wait')
  }
  return { cluster, place, ...commands }
}

test('a throttled move is listed, can be cancelled, and leaves no throttle', { tags: 'system' }, async () => {
  const { cluster, cli, json, places, place } = await startCluster({})
  await place('orders', [1])
  for (let i = 0; i < 3; i++) await cluster.produce('orders', [{ value: Buffer.alloc(900_000) }])
  const throttles = async () => {
    const all = [...(await json('config get topic orders')), ...(await json('config get broker 2'))]
    return all.filter(({ name }) => name.includes('throttled')).map(({ name, value }) => `${name}=${value}`)
  }
  expect((await cli('cluster reassign start orders --to 2 --throttle 1000')).code).toBe(0)
  await expect
    .poll(throttles)
    .toEqual([
      'follower.replication.throttled.replicas=0:2',
      'leader.replication.throttled.replicas=0:1',
      'follower.replication.throttled.rate=1000',
      'leader.replication.throttled.rate=1000',
    ])
  expect(await json('cluster reassign list')).toMatchObject([{ topic: 'orders', adding: [2], removing: [1] }])
  expect(await cli('cluster reassign cancel orders')).toMatchObject({
    lines: ['TOPIC   PARTITION  STATUS', 'orders          0  cancelled'],
    notes: ['the throttle was removed'],
  })
  await expect.poll(() => places('orders')).toEqual([[1]])

  const file = `${await temporaryFolder()}/plan.json`
  const entry = { topic: 'orders', partition: 0, replicas: [3, 2, 1], log_dirs: ['any', 'any', 'any'] }
  writeFileSync(file, JSON.stringify({ version: 1, partitions: [entry] }))
  expect((await cli(`cluster reassign start --file ${file} --throttle 1000000000`)).code).toBe(0)
  expect(await cli('cluster reassign wait')).toMatchObject({ code: 0, notes: ['the throttle was removed'] })
  await expect.poll(() => places('orders')).toEqual([[3, 2, 1]])
  await expect.poll(throttles).toEqual([])
})

test('elect lets a preferred leader take over, and asks before an unclean election', {
  tags: 'system',
}, async () => {
  const { cluster, cli, json, place } = await startCluster({
    config: { 'auto.leader.rebalance.enable': false },
  })
  await place('orders', [1, 2])
  await expect.poll(async () => (await cli('cluster elect')).code).toBe(0)
  await cli('cluster reassign start orders --to 2,1')
  await expect.poll(async () => (await json('cluster elect orders')).length).toBe(1)
  expect(cluster.leaderOf('orders', 0)).toBe(2)
  await expect.poll(() => json('cluster elect orders')).toEqual([])
  expect(await json('cluster elect --unclean')).toEqual([])

  await cluster.kill(2)
  const question = async () => (await cli('cluster elect orders --unclean', 'n\n')).notes[0]
  await expect.poll(question, { timeout: 20_000 }).toBe('Without a leader: orders-0')
  const forced = async () => (await cli('cluster elect orders --unclean --yes')).code
  await expect.poll(forced, { timeout: 20_000 }).toBe(0)
  expect(cluster.leaderOf('orders', 0)).toBe(1)
})

test('a broker is unregistered only after it is drained and stopped', { tags: 'system' }, async () => {
  const { cluster, cli, json, places, place } = await startCluster({})
  await place('wide', [3, 2, 1])
  await place('small', [3])
  await place('other', [1])
  const refusal = async (line: string) => (await cli(`cluster ${line} --yes`)).notes.join()
  expect(await refusal('unregister 3')).toBe(
    'broker 3 still hosts 2 partitions (wide-0, small-0): first run loggerhead cluster drain 3',
  )
  expect(await refusal('drain 3')).toMatch(
    /^topic wide has 3 replicas, but could keep only 2: .*--fewer-replicas$/,
  )
  expect((await cli('cluster drain 3 --fewer-replicas', 'y\n')).lines).toEqual(['2 partitions moved.'])
  await expect
    .poll(() => Promise.all(['wide', 'small', 'other'].map(places)))
    .toEqual([[[2, 1]], [[2]], [[1]]])
  expect(await refusal('unregister 3')).toMatch(/^broker 3 is running/)

  await cluster.stop(3)
  await expect.poll(async () => (await cli('cluster unregister 3', 'y\n')).code, { timeout: 20_000 }).toBe(0)
  const voters = async () => (await json('cluster quorum')).nodes.map(({ id }: { id: number }) => id)
  await expect.poll(voters).toEqual([1, 2])
  await expect.poll(async () => (await cli('cluster health')).code, { timeout: 20_000 }).toBe(0)
})

test('remove empties brokers, running or dead, and the cluster forgets them', {
  tags: 'system',
}, async () => {
  const { cluster, cli, json, places, place } = await startCluster({ nodes: 5 })
  await place('orders', [5, 4, 1])
  await cluster.produce('orders', [{ value: 'kept' }])
  expect((await cli('cluster remove 3,4,5 --yes')).notes.join()).toMatch(
    /could keep only 2: add a broker first/,
  )
  await cluster.kill(5)
  expect((await cli('cluster remove 4 --yes')).notes.join()).toMatch(/remove it too with .* remove 4,5$/)
  expect(await cli('cluster remove 4,5', 'y\n')).toMatchObject({ code: 0 })
  await expect
    .poll(async () => (await json('cluster info')).brokers.map(({ id }: { id: number }) => id))
    .toEqual([1, 2, 3])
  expect((await places('orders'))[0]!.toSorted()).toEqual([1, 2, 3])
  expect((await cli('consume orders --exit')).lines).toEqual(['kept'])
  expect(await cli('cluster remove --cancel 4')).toMatchObject({ code: 0 })
  await expect.poll(async () => (await json('cluster info')).removed).toEqual([5])
})

test('a majority of the voters may be stopped as soon as remove has ended', { tags: 'system' }, async () => {
  const { cluster, cli } = await startCluster({})
  expect(await cli('cluster remove 2,3 --yes')).toMatchObject({ code: 0 })
  await Promise.all([cluster.kill(2), cluster.kill(3)])
  expect(await cli('topic create orders -r 1 --timeout 5')).toMatchObject({ code: 0 })
})

test('of two removals that leave too few brokers, one at least is undone', {
  tags: 'system',
}, async () => {
  const { cli, place, places } = await startCluster({})
  await place('orders', [2, 3])
  const results = await Promise.all([2, 3].map(id => cli(`cluster remove ${id} --yes`)))
  expect(results.flatMap(({ notes }) => notes).join()).toContain('could keep only 1')
  expect((await places('orders'))[0]).toHaveLength(2)
  // The broker that answers may not have replayed the last change yet.
  await expect
    .poll(async () => (await cli('config get broker default')).lines.join())
    .not.toMatch(/drained.brokers +\d/)
})

test('remove ends if somebody cancels it', { tags: 'system' }, async () => {
  const { cluster, cli, json, place } = await startCluster({
    config: { 'loggerhead.balance.bytes.per.second': 1_024 },
  })
  await place('orders', [3])
  for (let i = 0; i < 3; i++) await cluster.produce('orders', [{ value: Buffer.alloc(900_000) }])
  const removing = cli('cluster remove 3 --yes')
  await expect.poll(() => json('cluster reassign list'), { timeout: 10_000 }).toHaveLength(1)
  await cli('cluster drain --cancel 3')
  expect(await removing).toMatchObject({
    code: 1,
    notes: ['the removal of broker 3 was cancelled by another client'],
  })
})

test('a drained broker gets no partitions until that is cancelled', { tags: 'system' }, async () => {
  const { cli, places } = await startCluster({})
  await cli('cluster drain 3 --yes')
  await cli('topic create orders -p 6 -r 1')
  expect((await cli('cluster balance --yes')).notes.join()).toMatch(/cluster drain --cancel 3$/)
  expect((await places('orders')).flat()).not.toContain(3)
  expect(await cli('cluster drain --cancel 3')).toMatchObject({ code: 0 })
  await cli('cluster balance --yes')
  expect((await places('orders')).flat().sort()).toEqual([1, 1, 2, 2, 3, 3])
})

test('drain fails if a move is cancelled, or the broker gets a new topic', { tags: 'system' }, async () => {
  const { cluster, cli, json, place } = await startCluster({})
  await place('orders', [3])
  for (let i = 0; i < 3; i++) await cluster.produce('orders', [{ value: Buffer.alloc(900_000) }])
  for (const id of [1, 2]) await cli(`config set broker ${id} follower.replication.throttled.rate=1000`)
  await cli('config set topic orders follower.replication.throttled.replicas=*')
  const draining = cli('cluster drain 3 --yes --timeout 1')
  await expect.poll(() => json('cluster reassign list')).toHaveLength(1)
  await cli('topic create late -p 1 -r 3')
  await cli('cluster reassign cancel orders')
  const { code, lines, notes } = await draining
  expect([code, lines, notes.at(-1)]).toEqual([
    1,
    [],
    expect.stringMatching(/^late-0, orders-0: placement differs/),
  ])
})

test('a command that cannot be carried out says what to do, and changes nothing', async () => {
  const { broker } = await startLiveBroker({ topics: ['orders'] })
  const { cli } = commandsFor(broker.address)
  const said = async (line: string) => {
    const { code, lines, notes } = await cli(`cluster ${line}`)
    return `${code}: ${[...lines.slice(1), ...notes].join()}`
  }
  expect(await said('reassign start orders')).toMatch(/^2: .*either topics and --to, or only --file/)
  expect(await said('reassign start orders --to 7')).toMatch(/^1: .*INVALID_REPLICA_ASSIGNMENT/)
  expect(await said('reassign start orders --to 7 --dry')).toMatch(/^0: orders +0 +1 +7$/)
  expect(await said('reassign cancel')).toMatch(/^2: .*either topics or --all/)
  expect((await cli('cluster reassign cancel orders')).lines).toEqual(['None of these partitions is moving.'])
  expect(await said('elect -p 0')).toBe('2: --partitions requires a topic name')
  expect(await said('drain 1')).toMatch(/^1: no other running broker/)
  expect(await said('drain 7')).toMatch(/^1: there is no broker 7/)
  expect(await said('unregister 7 --yes')).toMatch(/^1: .*BROKER_ID_NOT_REGISTERED/)
  const file = `${await temporaryFolder()}/plan.json`
  const entry = { topic: 'orders', partition: 0, replicas: [1] }
  for (const [partitions, reason] of [
    [[], 'must have the form'],
    [[{ ...entry, replicas: ['1'] }], 'entry 1 must have the form'],
    [[entry, entry], 'entry 2 repeats orders-0'],
    [[{ ...entry, log_dirs: ['/disk'] }], 'use loggerhead cluster log-dirs move'],
    [[{ ...entry, partition: 1 }], 'topic orders has no partition 1'],
  ] as const) {
    writeFileSync(file, JSON.stringify({ partitions }))
    expect(await said(`reassign start --file ${file}`)).toContain(reason)
  }
})

test('log-dirs moves a replica to another directory of its broker', async () => {
  const dirs = [await temporaryFolder(), await temporaryFolder()]
  const { broker } = await startLiveBroker({
    dataDir: dirs[0]!,
    config: { 'log.dirs': dirs.join() },
    topics: ['orders'],
  })
  const { cli, json } = commandsFor(broker.address)
  const holders = async () => {
    const found: { path: string; replicas: { topic: string }[] }[] = await json('cluster log-dirs list')
    return found
      .filter(({ replicas }) => replicas.some(({ topic }) => topic === 'orders'))
      .map(({ path }) => path)
  }
  const [before] = await holders()
  const other = dirs.find(dir => dir !== before)
  expect((await cli(`cluster log-dirs move orders --broker 1 --to ${other}`)).code).toBe(0)
  await expect.poll(holders).toEqual([other])
  expect((await cli('cluster log-dirs move orders --broker 1 --to /none')).lines[1]).toContain(
    'log-dirs list shows',
  )
})
