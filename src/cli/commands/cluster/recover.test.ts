/**
 * @module-tag system
 */
import { execFileSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { afterEach, expect, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../../../test/support/fixtures/live-broker.ts'
import { type ClusterOptions, createBroker, createCluster, type EmbeddedCluster } from '../../../index.ts'

const open: EmbeddedCluster[] = []
afterEach(async () => {
  for (const cluster of open.splice(0)) await cluster.close()
})

async function start(options: ClusterOptions = {}) {
  const cluster = await createCluster(options)
  open.push(cluster)
  const cli = (line: string, input = '') =>
    runCommand([...line.split(' '), '-b', cluster.brokers.join()], { input, isTyped: input !== '' })
  return { cluster, cli }
}

test('cluster recover lets partitions go on that have lost a majority, if the user agrees', {
  tags: 'system',
}, async () => {
  const { cluster, cli } = await start()
  // Each broker has two of the three partitions.
  await cli('topic create orders -p 3 -r 2')
  expect((await cli('cluster recover')).lines).toEqual([
    'Every partition has a leader, or enough brokers to elect one.',
  ])
  await cluster.kill(3)
  const leaderless = async () => JSON.parse((await cli('cluster health --json')).lines[0]!).leaderless
  await expect.poll(leaderless, { timeout: 20_000 }).toHaveLength(2)

  const refused = await cli('cluster recover', 'no\n')
  expect(refused).toMatchObject({ code: 1, lines: [] })
  expect(refused.notes.join('\n')).toMatch(/TOPIC +PARTITION +REMAINING ON +LOST ON\norders +\d +[12] +3\n/)
  expect(await leaderless()).toHaveLength(2)

  const { code, lines } = await cli('cluster recover --json', 'y\n')
  expect(code).toBe(0)
  const lost = { topic: 'orders', lost: [3], recovered: true }
  expect(JSON.parse(lines[0]!)).toMatchObject([lost, lost])
  expect(await leaderless()).toEqual([])
})

test('cluster recover lets a partition go on that has lost its only voter during a move', {
  tags: 'system',
}, async () => {
  const { cluster, cli } = await start()
  await cli('topic create orders -p 1 -r 1')
  await cli('cluster reassign start orders --to 3')
  await cli('cluster reassign wait')
  for (let i = 0; i < 3; i++) await cluster.produce('orders', [{ value: Buffer.alloc(900_000) }])
  await cli('cluster reassign start orders --to 1,2 --throttle 1000')
  await cluster.kill(3)
  const leaderless = async () => JSON.parse((await cli('cluster health --json')).lines[0]!).leaderless
  await expect.poll(leaderless, { timeout: 20_000 }).toEqual(['orders-0'])

  // The new replicas may not have received anything yet.
  const { code, lines } = await cli('cluster recover --empty --yes')
  expect([code, lines.at(-1)]).toEqual([0, '  loggerhead cluster balance --replicas 2 --topic orders'])
  expect(await leaderless()).toEqual([])
})

test('cluster health names the command that goes on after two replicas were repaired', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const { cluster, cli } = await start({ dataDir, topics: ['orders'] })
  await cluster.produce('orders', [{ value: 'kept' }])
  await expect.poll(async () => (await cli('cluster health')).code, { timeout: 20_000 }).toBe(0)
  await cluster.close()
  for (const id of [1, 2]) {
    const args = ['repair', `${dataDir}/${id}`, '--topic-partition', 'orders-0', '--cut-at', '0']
    expect((await runCommand(args)).code).toBe(0)
  }
  const again = await start({ dataDir })
  const { code, notes } = await again.cli('cluster health')
  expect(code).toBe(1)
  expect(notes.join('\n')).toMatch(/orders-0.*No data is deleted.*\n.*: loggerhead cluster recover$/)
  expect((await again.cli('cluster recover --yes')).code).toBe(0)
  expect((await again.cli('cluster health -e --timeout 20')).code).toBe(0)
  await again.cluster.kill(3)
  expect(await again.cluster.records('orders')).toMatchObject([{ value: 'kept' }])
})

test('cluster recover --empty lets a partition begin again whose only disk is lost', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const { cluster, cli } = await start({ dataDir })
  await cli('topic create orders -p 1 -r 1')
  await cluster.produce('orders', [{ value: 'gone' }])
  const id = cluster.leaderOf('orders', 0)!
  await cluster.kill(id)
  rmSync(`${dataDir}/${id}`, { recursive: true })
  await cluster.start(id)
  const refused = await cli('cluster recover --yes')
  expect(refused.code).toBe(1)
  expect(refused.notes.at(-1)).toContain('add --empty')
  expect((await cli('cluster recover --empty --yes')).code).toBe(0)
  await cluster.produce('orders', [{ value: 'new' }])
  expect(await cluster.records('orders')).toMatchObject([{ value: 'new' }])
})

test('cluster health and recover --yes name the partitions that need --empty', {
  tags: 'system',
}, async () => {
  const { cluster, cli } = await start()
  await cli('topic create two -p 3 -r 2')
  await cli('topic create one -p 3 -r 1')
  await cluster.kill(cluster.leaderOf('one', 0)!)
  const stuck = async () => JSON.parse((await cli('cluster health --json')).lines[0]!).withoutMajority
  await expect.poll(stuck, { timeout: 20_000 }).toHaveLength(3)
  expect
    .soft((await cli('cluster health')).notes.at(-1))
    .toMatch(/^There may be no replica left of one-0\..*--empty/)

  const { code, lines, notes } = await cli('cluster recover --yes')
  expect(code).toBe(1)
  expect(lines[0]).toMatch(/^2 partitions can be read/)
  expect(lines.at(-1)).toBe('  loggerhead cluster balance --replicas 2 --topic two')
  expect
    .soft(notes)
    .toEqual(['skipped one-0: none of its brokers is reachable', expect.stringContaining('add --empty')])
  // `balance --replicas 1` would take replicas away from all other topics.
  expect((await cli('cluster recover --empty --yes')).lines).toEqual([expect.stringMatching(/^1 partition/)])
})

test('cluster health says what to do without a controller', { tags: 'system' }, async () => {
  const { cluster, cli } = await start()
  for (const id of [2, 3]) await cluster.kill(id)
  await expect
    .poll(async () => (await cli('cluster health')).notes.join('\n'), { timeout: 10_000 })
    .toMatch(
      /no controller.*Start the stopped brokers.*"Recover from a lost majority" in docs\/guides\/disaster-recovery.md/s,
    )
})

test('cluster recover --data lets one broker continue a cluster whose others are lost', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const recover = (args: string, input = '') =>
    runCommand(['cluster', 'recover', '--data', `${dataDir}/1`, ...args.split(' ')], {
      input,
      isTyped: input !== '',
    })
  const { cluster } = await start({ dataDir, topics: ['orders'] })
  const used = await recover('--yes')
  expect(used.code).toBe(1)
  expect(used.notes[0]).toMatch(/is in use|used by|locked/)
  await cluster.close()

  const shown = JSON.parse((await recover('--dry --json')).lines[0]!)
  expect(shown).toMatchObject({ nodeId: 1, voters: [1, 2, 3], recovered: false })
  const refused = await recover('--json', '\n')
  expect(refused).toMatchObject({ code: 1, lines: [] })
  expect(refused.notes.join('\n')).toContain('rejects the old data')
  const { code, lines } = await recover('--json', 'y\n')
  expect({ code, result: JSON.parse(lines[0]!) }).toEqual({
    code: 0,
    result: { ...shown, recovered: true, recoveryPoint: expect.any(String) },
  })

  for (const id of [2, 3]) rmSync(`${dataDir}/${id}`, { recursive: true })
  const again = await start({ dataDir })
  await again.cli('cluster recover --yes')
  expect(again.cluster.leaderOf('orders', 0)).toBe(1)
})

test('cluster recover --follow lets other survivors keep their records', { tags: 'system' }, async () => {
  const dataDir = await temporaryFolder()
  const recover = (id: number, ...args: string[]) =>
    runCommand(['cluster', 'recover', '--data', `${dataDir}/${id}`, ...args])
  const { cluster, cli } = await start({ dataDir })
  await cli('topic create orders -p 3 -r 1')
  await cluster.produce(
    'orders',
    [0, 1, 2].map(partition => ({ partition, value: `${partition}` })),
  )
  await cluster.close()

  const states = []
  for (const id of [1, 2, 3]) states.push(JSON.parse((await recover(id, '--dry', '--json')).lines[0]!))
  const [newest, ...others] = states.sort((a, b) => b.newestTerm - a.newestTerm || b.endOffset - a.endOffset)
  const point = (await recover(newest.nodeId, '--yes')).lines.at(-1)!.split(' --follow ')[1]!
  expect((await recover(others[0].nodeId, '--follow', 'something')).code).toBe(1)
  for (const { nodeId } of others) {
    expect((await recover(nodeId, '--follow', point, '--dry')).lines[0]).toContain('can join')
    expect((await recover(nodeId, '--follow', point, '--yes')).lines[0]).toContain('belongs to the recovered')
  }
  const again = await start({ dataDir })
  expect((await again.cluster.records('orders')).map(({ value }) => value).sort()).toEqual(['0', '1', '2'])
})

test('cluster recover --data refuses the folder of a broker that has never joined its cluster', async () => {
  const dataDir = await temporaryFolder()
  const { cluster } = await start({ dataDir })
  await cluster.stop(1)
  rmSync(`${dataDir}/1`, { recursive: true })
  cluster.cut(1)
  await cluster.start(1)
  await expect.poll(() => existsSync(`${dataDir}/1/loggerhead-checkpoint`), { timeout: 20_000 }).toBe(true)
  await cluster.close()
  const refused = await runCommand(['cluster', 'recover', '--data', `${dataDir}/1`, '--dry'])
  expect(refused).toMatchObject({ code: 1, notes: [expect.stringContaining('contains no metadata')] })
})

test('a cluster goes on from the only folder that is left, even if that is a backup', {
  tags: 'system',
}, async () => {
  const [old, dataDir] = [await temporaryFolder(), await temporaryFolder()]
  const { cluster, cli } = await start({ dataDir: old, topics: ['orders'] })
  const values = Array.from({ length: 50 }, (_, i) => `${i}`)
  await cluster.produce(
    'orders',
    values.map(value => ({ value })),
  )
  await cli('group seek readers --topics orders --to 20')
  await cluster.kv.put('color', 'green')
  await expect.poll(async () => (await cli('cluster health')).code, { timeout: 20_000 }).toBe(0)
  const backup = await runCommand(['backup', `${dataDir}/1`, '--data', `${old}/1`])
  expect(backup.lines[1]).toMatch(/^to restore it: loggerhead restore /)
  await cluster.produce('orders', [{ value: 'too late' }])
  await cluster.close()

  const alone = () => createBroker({ dataDir: `${dataDir}/1` })
  await expect(alone()).rejects.toThrow('If it is a backup, use loggerhead restore.')
  expect(
    (await runCommand(['cluster', 'recover', '--data', `${dataDir}/other,${dataDir}/1`, '--yes'])).code,
  ).toBe(0)
  await expect(alone()).rejects.toThrow('If it is a backup, use loggerhead restore.')

  const restored = await start({ dataDir })
  const { code, lines } = await restored.cli('cluster recover --yes')
  expect(code).toBe(0)
  expect((await restored.cli(`${lines.at(-1)!.replace('  loggerhead ', '')} --yes`)).code).toBe(0)
  expect((await restored.cli('cluster balance --replicas 3 --yes')).code).toBe(0)
  await restored.cluster.kill(1)
  expect((await restored.cluster.records('orders')).map(({ value }) => value)).toEqual(values)
  expect((await restored.cluster.group('readers'))?.offsets).toMatchObject([{ offset: 20 }])
  expect(await restored.cluster.kv.get('color')).toMatchObject({ value: 'green' })
})

test('cluster recover --data refuses a folder that was copied while its broker ran', async ({ skip }) => {
  skip(process.platform === 'win32', 'Windows does not tell a copy from its original')
  const dataDir = await temporaryFolder()
  await start({ dataDir, topics: ['orders'] })
  execFileSync('cp', ['-a', `${dataDir}/1`, `${dataDir}/copy`])
  const recover = () => runCommand(['cluster', 'recover', '--data', `${dataDir}/copy`, '--yes'])
  const refused = await recover()
  expect(refused).toMatchObject({ code: 1, notes: [expect.stringContaining('run loggerhead repair')] })
  expect((await runCommand(['repair', `${dataDir}/copy`])).code).toBe(0)
  expect((await recover()).code).toBe(0)
})
