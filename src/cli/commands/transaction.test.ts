import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { KafkaClient } from '../../client/kafka-client.ts'

/** Starts a broker on which the transaction `billing` is open in invoices-1, from offset 1 on. */
async function start(protocol: 'old' | 'new' = 'new') {
  // The clock does not move, so the broker never aborts a hanging transaction by itself.
  const { broker } = await startLiveBroker(
    {
      dataDir: '/data',
      topics: [{ name: 'invoices', partitions: 2 }],
      config: { 'transaction.state.log.num.partitions': 1 },
    },
    new MemoryDisk({ folders: ['/data'] }),
    new ManualClock(Date.now()),
  )
  const client = new KafkaClient({
    bootstrap: [{ host: '127.0.0.1', port: broker.port }],
    world: nodeWorld(),
  })
  onTestFinished(() => client.close())
  const times = { transactionTimeoutMs: 60_000, requestTimeoutMs: 10_000 }
  const producer = new TransactionalClient(client, { transactionalId: 'billing', protocol, ...times })
  await broker.produce('invoices', [{ value: 'before', partition: 1 }])
  await producer.start()
  await producer.send({ topic: 'invoices', partition: 1 }, [Buffer.from('open')])
  await broker.produce('invoices', [{ value: 'after', partition: 1 }])
  const cli = (line: string, input = '') =>
    runCommand([...line.split(' '), '-b', broker.address], { input, isTyped: input !== '' })
  const json = async (line: string) => JSON.parse((await cli(`transaction ${line} --json`)).lines[0]!)
  const committed = async () => (await cli('consume invoices --exit')).lines
  return { producer, cli, json, committed }
}

test('consume prints only committed records, and --exit ends at an open transaction', async () => {
  const { producer, cli, committed } = await start()
  const held = { code: 0, lines: ['before'], notes: [expect.stringContaining('invoices-1 from offset 1')] }
  for (const options of ['--exit', '-o :end'])
    expect(await cli(`consume invoices ${options}`), options).toMatchObject(held)
  await producer.end(false)
  await expect.poll(committed).toEqual(['before', 'after'])
  expect((await cli('consume invoices --exit')).notes).toEqual([])
  for (const option of ['--read-uncommitted', '-X isolation.level=read_uncommitted'])
    expect((await cli(`consume invoices --exit ${option}`)).lines).toEqual(['before', 'open', 'after'])
  expect((await cli('consume invoices --read-committed --read-uncommitted')).code).toBe(2)
})

test('shows an open transaction, and the offset at which it holds up consumers', async () => {
  const { producer, cli, json } = await start()
  expect((await cli('transaction list --state ongoing')).lines).toEqual([
    'TRANSACTIONAL ID  STATE    PRODUCER  COORDINATOR',
    expect.stringMatching(/^billing +Ongoing +\d+ +1$/),
  ])
  expect(await json('describe billing')).toMatchObject([
    { state: 'Ongoing', timeoutMs: 60_000, partitions: [{ topic: 'invoices', partition: 1 }] },
  ])
  expect((await cli('transaction producers invoices')).lines.slice(1)).toEqual([
    expect.stringMatching(/^invoices +1 +\d+ +0 +20\d\d-\S+Z +billing +1$/),
  ])
  expect(await json('producers invoices -p 0')).toEqual([])
  await producer.end(true)
  await expect.poll(() => json('producers invoices')).toMatchObject([{ startOffset: null }])
  expect(await json('list --state ongoing,empty')).toEqual([])
})

test.each(['old', 'new'] as const)(
  'terminate aborts, and fences a producer of the %s protocol',
  async protocol => {
    const { producer, cli, committed } = await start(protocol)
    expect((await cli('transaction terminate billing', 'n\n')).code).toBe(1)
    expect(await committed()).toEqual(['before'])
    expect((await cli('transaction terminate billing', 'y\n')).code).toBe(0)
    expect(await committed()).toEqual(['before', 'after'])
    await expect(producer.end(true)).rejects.toThrow(/FENCED|EPOCH/)
  },
)

test('a transaction that its coordinator knows does not hang, and abort refuses it', async () => {
  const { cli, committed } = await start()
  expect(await cli('transaction find-hanging --json')).toMatchObject({ code: 0, lines: ['[]'] })
  const abort = 'transaction abort invoices -p 1 --start-offset 1 --yes'
  expect(await cli(abort)).toMatchObject({
    code: 1,
    notes: [expect.stringMatching(/is not hanging.*loggerhead transaction terminate billing$/)],
  })
  expect(await committed()).toEqual(['before'])
  expect((await cli(`${abort} --force`)).code).toBe(0)
  expect(await committed()).toEqual(['before', 'after'])
})

test('find-hanging prints the command that aborts a transaction whose coordinator is lost', async () => {
  const { cli, committed } = await start()
  await cli('topic delete __transaction_state')
  const { code, notes } = await cli('transaction find-hanging')
  const abort = 'transaction abort invoices -p 1 --start-offset 1'
  expect({ code, notes }).toEqual({ code: 1, notes: [`to abort it: loggerhead ${abort}`] })
  expect(await cli(abort, 'y\n')).toMatchObject({ code: 0 })
  expect(await committed()).toEqual(['before', 'after'])
})

test('says what is wrong with an id, a state or an offset', async () => {
  const { cli, json } = await start()
  const note = async (line: string) => (await cli(`transaction ${line}`)).notes.join()
  expect(await note('terminate biling --yes')).toBe(
    'there is no transactional id biling, did you mean billing?',
  )
  expect(await json('list')).toHaveLength(1)
  expect(await note('list --state open')).toMatch(/^--state open: must be one of Empty, Ongoing/)
  expect(await note('abort invoices -p 1 --start-offset 2')).toMatch(
    /^no open transaction starts at offset 2/,
  )
  expect(await note('producers invoices -p 2')).toBe('topic invoices has no partition 2')
})
