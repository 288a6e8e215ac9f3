/** @module-tag system */
import { execFile } from 'node:child_process'
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { describeFile } from '../dump/file-dump.ts'

const cli = (line: string, input = '') => runCommand(line.split(' '), { input, isTyped: input !== '' })

/** Starts a broker whose store has two pieces of orders-0: `a b`, and `aborted (marker) c`. */
async function start(settings = {}) {
  const folder = await temporaryFolder()
  const url = `file://${folder}/store`
  const config = {
    'remote.log.storage.system.enable': true,
    'loggerhead.remote.url': url,
    'loggerhead.remote.upload.interval.ms': 0,
    'remote.log.manager.task.interval.ms': 20,
    'transaction.state.log.num.partitions': 1,
    ...settings,
  }
  const startOn = async (name: string) =>
    (await startLiveBroker({ dataDir: join(folder, name), config })).broker
  const broker = await startOn('data')
  const json = async (line: string) => JSON.parse((await cli(`${line} --json`)).lines[0]!)
  const uploaded = (endOffset: number) =>
    vi.waitFor(async () => expect(await json(`remote list ${url}`)).toMatchObject([{ endOffset }]), 10_000)
  await cli(`topic create orders -c remote.storage.enable=true -c retention.ms=-1 -b ${broker.address}`)
  await broker.produce('orders', [
    { value: 'a', timestamp: Date.UTC(2026, 0, 1) },
    { value: 'b', timestamp: Date.UTC(2026, 0, 3) },
  ])
  await uploaded(2)
  const client = new KafkaClient({
    bootstrap: [{ host: '127.0.0.1', port: broker.port }],
    world: nodeWorld(),
  })
  onTestFinished(() => client.close())
  const times = { transactionTimeoutMs: 60_000, requestTimeoutMs: 10_000 }
  const producer = new TransactionalClient(client, { transactionalId: 'billing', protocol: 'new', ...times })
  await producer.start()
  await producer.send({ topic: 'orders', partition: 0 }, [Buffer.from('aborted')])
  await broker.produce('orders', [{ value: 'c' }])
  await producer.end(false)
  await uploaded(5)
  const objects = join(folder, 'store/topics', (await readdir(join(folder, 'store/topics')))[0]!, '0')
  const find = async (name: RegExp) =>
    join(objects, (await readdir(objects)).sort().findLast(one => name.test(one))!)
  return { folder, url, broker, startOn, json, find }
}

test('asks the cluster for its store if nothing else names one', async () => {
  const { url, broker, json } = await start()
  const flag = `-b ${broker.address}`
  expect(await json(`remote list ${flag}`)).toEqual(await json(`remote list ${url}`))
  expect(await cli(`remote check ${flag}`)).toMatchObject({ code: 0, lines: [expect.stringContaining(url)] })
  expect((await cli(`remote dump -t orders -n 1 ${flag}`)).lines).toEqual(['a'])
  expect(await cli(`remote restore -t orders --as again ${flag}`)).toMatchObject({ code: 0 })
  expect(await cli('remote list')).toMatchObject({ code: 2, notes: [expect.stringContaining('--brokers')] })
})

test('lists, checks and prints what a store has, without a broker', async () => {
  const { url, broker, json, find } = await start()
  const described = await cli(`topic describe orders -b ${broker.address}`)
  await broker.close()
  const [listed] = await json(`remote list -s loggerhead.remote.url=${url}`)
  expect(listed).toMatchObject({ topic: 'orders', partition: 0, startOffset: 0, error: null })
  expect(described.lines).toContain(`IN THE BUCKET  ${listed.bytes} B`)
  const lines = [`no corruption in ${url} (1 partition, ${listed.bytes} B)`]
  expect(await cli(`remote check ${url}`)).toMatchObject({ code: 0, lines })

  const dump = async (options: string) => (await cli(`remote dump ${url} -t ${options}`)).lines
  expect(await dump('orders --read-uncommitted')).toEqual(['a', 'b', 'aborted', 'c'])
  expect(await dump(`orders -f %o=%v\\n`)).toEqual(['0=a', '1=b', '3=c'])
  expect(await dump(`${listed.topicId} -o 1:3 --read-uncommitted`)).toEqual(['b', 'aborted'])
  expect(await dump('orders -o @2026-01-02 -n 1')).toEqual(['b'])
  expect(JSON.parse((await dump('orders --manifest'))[0]!)).toMatchObject({ topic: 'orders', endOffset: 5 })
  expect((await cli(`remote dump ${url} -t order`)).notes).toEqual([expect.stringContaining('orders?')])

  const printed = async (name: RegExp) =>
    (
      await Array.fromAsync(
        describeFile(new NodeDisk(), await find(name), { records: true }),
        ({ text }) => text,
      )
    ).join('\n')
  expect(await printed(/^0+\..*\.log$/)).toContain('value "a"')
  expect(await printed(/^0+2\..*\.index$/)).toContain('aborted: {"producerId"')
  expect(await printed(/^manifest/)).toContain('topic: "orders"')
})

test('reports damaged objects with their offsets and a remedy, and orphans as a note', async () => {
  const { url, broker, json, find } = await start()
  await broker.close()
  const piece = await find(/^0+\..*\.log$/)
  await cp(piece, piece.replace(/\w{16}\.log$/, `${'f'.repeat(16)}.log`))
  expect(await cli(`remote check ${url}`)).toMatchObject({
    code: 0,
    lines: [/^note/, /^no corruption/].map(start => expect.stringMatching(start)),
  })

  const bytes = await readFile(piece)
  bytes[15]! ^= 1 // the leader epoch, which the checksum of the batch leaves out
  await writeFile(piece, bytes)
  await rm(await find(/^0+2\..*\.index$/))
  const damage = async (options: string) =>
    (await json(`remote check ${url}${options}`)).findings.filter(
      ({ kind }: { kind: string }) => kind !== 'note',
    )
  expect(await damage('')).toMatchObject([
    { startOffset: 0, endOffset: 2, remedy: expect.stringContaining('topic trim orders -p 0 -o 2') },
    { startOffset: 2, reason: expect.stringContaining('.index') },
  ])
  expect(await damage(' --quick')).toMatchObject([{ startOffset: 2 }])

  await writeFile(piece, bytes.subarray(1))
  const notes = [expect.stringContaining('see loggerhead remote check')]
  expect(await cli(`remote dump ${url} -t orders`)).toMatchObject({ code: 1, lines: [], notes })
  await rm(await find(/^manifest/))
  expect(await damage('')).toMatchObject([{ remedy: expect.stringContaining('remote adopt --force') }])
  expect((await cli(`remote list ${url}`)).code).toBe(1)
})

test('a broker on a backup warns until the user has confirmed the adoption', async () => {
  const { folder, broker, startOn } = await start()
  const backup = await cli(`backup ${folder}/backup --data ${folder}/data`)
  expect(backup.notes).toContainEqual(expect.stringContaining('only local data'))
  await broker.close()
  const restored = await startOn('backup')
  const run = (line: string, input = '') => cli(`${line} -b ${restored.address}`, input)
  expect((await run('remote adopt', 'no\n')).code).toBe(1)
  expect((await run('cluster health')).notes).toEqual([expect.stringContaining('loggerhead remote adopt')])
  const adopted = await run('remote adopt', 'yes\n')
  expect(adopted.code, [...adopted.lines, ...adopted.notes].join('\n')).toBe(0)
  expect((await run('cluster health')).notes).toEqual([])
})

test('an adoption waits until the copy has the longer retention of its original', async () => {
  const { folder, broker, startOn } = await start()
  await cli(`backup ${folder}/backup --data ${folder}/data`)
  await broker.close()
  const restored = await startOn('backup')
  const run = (line: string) => cli(`${line} -b ${restored.address}`)
  await run('topic alter orders --set retention.ms=1')
  const remedy = 'topic alter orders --set retention.ms=-1'
  const { code, lines } = await run('remote adopt --yes')
  expect([code, lines.join()]).toEqual([1, expect.stringContaining(remedy)])
  await run(remedy)
  expect((await run('remote adopt --yes')).code).toBe(0)
  expect((await run('consume orders --exit --read-committed')).lines).toEqual(['a', 'b', 'c'])
})

test('an adoption requires a choice if retention would then delete records', async () => {
  const { folder, url, broker, startOn, json } = await start()
  // It expires only after the original has stopped, as in a recovery that takes a week.
  const retention = 'retention.ms=86400000'
  await cli(`topic create events -c remote.storage.enable=true -c ${retention} -b ${broker.address}`)
  await cli(`backup ${folder}/backup --data ${folder}/data`)
  const expiresAt = Date.now() + 2_500
  await broker.produce('events', [{ value: 'late', timestamp: expiresAt - 86_400_000 }])
  await expect.poll(() => json(`remote list ${url} -t events`)).toMatchObject([{ endOffset: 1 }])
  await broker.close()
  const restored = await startOn('backup')
  const run = (line: string) => cli(`${line} -b ${restored.address}`)
  await setTimeout(Math.max(0, expiresAt + 1 - Date.now()))
  const notes = [expect.stringContaining(`would immediately delete records of events (${retention}):`)]
  expect(await run('remote adopt --yes')).toMatchObject({ code: 1, lines: [], notes })
  expect((await run('remote adopt --yes --expired keep')).code).toBe(0)
  expect((await run('consume events --exit')).lines).toEqual(['late'])
})

test('a user who cannot see every topic adopts nothing', async () => {
  const { folder, broker, startOn } = await start({
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true,
  })
  await cli(`backup ${folder}/backup --data ${folder}/data`)
  await broker.close()
  const restored = await startOn('backup')
  const run = (line: string) => cli(`${line} -b ${restored.address}`)
  await run('acl create --allow-principal ann --operation all --topic orders')
  const { code, notes } = await run('remote adopt --yes')
  expect([code, notes.join()]).toEqual([1, expect.stringContaining('DESCRIBE on all topics')])
  await run('acl create --allow-principal ANONYMOUS --operation all --topic orders')
  expect((await run('remote adopt --yes')).code).toBe(0)
})

test('brings deleted records back under another name', async () => {
  const { url, broker, json } = await start()
  const run = (line: string) => cli(`${line} -b ${broker.address}`)
  await run('topic alter orders --set retention.ms=1')
  await vi.waitFor(
    async () => expect(await json(`remote list ${url}`)).toMatchObject([{ pieces: 0 }]),
    10_000,
  )
  expect((await run(`remote restore ${url} --as back`)).code).toBe(2)
  expect((await run(`remote restore ${url} --topic orders --undelete --as back`)).code).toBe(0)
  expect((await run('consume back --exit --read-committed')).lines).toEqual(['a', 'b', 'c'])
})

test('refuses a command line that names no store', async () => {
  expect(await cli('remote list')).toMatchObject({ code: 2, notes: [expect.stringContaining('--config')] })
  const { code, notes } = await cli('remote list s3://ann:secret@bucket')
  expect([code, notes.join().includes('secret')]).toEqual([2, false])
})

test('fails if the bucket cannot be reached, and does not end silently during a back-off', async () => {
  const bin = join(import.meta.dirname, '../../../bin/loggerhead.js')
  const args = [bin, 'remote', 'check', 's3://bucket', '--endpoint', 'http://127.0.0.1:1']
  const env = { ...process.env, AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' }
  await expect(promisify(execFile)(process.execPath, args, { env })).rejects.toMatchObject({
    code: 1,
    stderr: expect.stringContaining('ECONNREFUSED'),
  })
})
