import { expect, onTestFinished, test } from 'vitest'
import { NameServer } from '../../test/support/fakes/name-server.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { readIfExists } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { KillableWorld } from './killable-world.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }
const silent = { data() {}, drain() {}, close() {} }
const wait = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

/** Notes what a killed process still does, which should be nothing. */
function witness() {
  const seen: string[] = []
  const note = (what: string) => () => void seen.push(what)
  return {
    seen,
    note,
    settles: (what: string, work: Promise<unknown>) => void work.then(note(what), note(what)),
  }
}

test('no timer of a killed process runs, and its operations never end', async () => {
  const world = new KillableWorld(nodeWorld())
  const { seen, note, settles } = witness()
  world.clock.after(5, note('timer'), 'test')
  world.clock.soon(note('soon'))
  settles('read', world.disk.list('/'))
  await world.kill()
  world.clock.after(0, note('late timer'), 'test')
  world.clock.soon(note('late soon'))
  settles('late read', world.disk.list('/'))
  settles(
    'connect',
    world.network.connect(LOOPBACK, () => silent),
  )
  await wait(20)
  expect(seen).toEqual([])
  expect(world.clock.timers).toBe(0)
})

test.each(['memory', 'disk'])('a killed process keeps what it has written, in %s', async place => {
  const folder = place === 'disk' ? await temporaryFolder() : '/data'
  const outside = nodeWorld()
  if (place === 'memory') outside.disk = new MemoryDisk({ folders: [folder] })
  const world = new KillableWorld(outside)
  await world.disk.lock(folder, 'the first')
  const path = `${folder}/file`
  const file = await world.disk.open(path, { mode: 'create' })
  await file.write(0, [Buffer.from('one')])
  const { seen, settles } = witness()
  settles('write', file.write(3, [Buffer.from(' two')]))
  await world.kill()
  settles('late write', file.write(7, [Buffer.from(' three')]))
  file.writeNow(7, Buffer.from(' three'))
  await wait(5)
  expect(String(await readIfExists(outside.disk, path))).toBe('one two')
  expect(seen).toEqual([])
  const next = await outside.disk.lock(folder, 'the second')
  await next.release()
})

test('the connections and ports of a killed process are closed, without its own doing', async () => {
  const outside = nodeWorld()
  const world = new KillableWorld(outside)
  const { seen, note } = witness()
  const accept = () => ({ data: note('data'), drain: note('drain'), close: note('close') })
  const { address } = await world.network.listen(LOOPBACK, accept)
  const closed = Promise.withResolvers<void>()
  const client = await outside.network.connect(address, () => ({ ...silent, close: () => closed.resolve() }))
  await wait(5)
  const killing = world.kill()
  client.send([Buffer.from('anybody there?')])
  await Promise.all([killing, closed.promise])
  await expect(outside.network.connect(address, () => silent)).rejects.toThrow('ECONNREFUSED')
  expect(seen).toEqual([])
})

test('work of a killed process is refused for those who wait for it', async () => {
  const world = new KillableWorld(nodeWorld())
  const error = () => new Error('killed')
  expect(await world.outlive(Promise.resolve('done'), error)).toBe('done')
  const waiting = expect(world.outlive(new Promise(() => {}), error)).rejects.toThrow('killed')
  await world.kill()
  await waiting
  await expect(world.outlive(Promise.resolve('done'), error)).rejects.toThrow('killed')
})

test('a frozen process notices its timers and its bytes only when it resumes', async () => {
  const world = new KillableWorld(nodeWorld())
  const { seen, note } = witness()
  const { address } = await world.network.listen(LOOPBACK, () => ({
    ...silent,
    data: bytes => void seen.push(String(bytes)),
  }))
  const connection = await nodeWorld().network.connect(address, () => silent)
  world.clock.after(1, note('timer'), 'test')
  const cancelled = world.clock.after(1, note('cancelled timer'), 'test')
  world.freeze()
  connection.send([Buffer.from('tea')])
  await wait(30)
  expect(seen).toEqual([])
  cancelled.cancel()
  world.resume()
  await expect.poll(() => seen.toSorted()).toEqual(['tea', 'timer'])
  await world.kill()
})

test('a connection that asks for TLS gets it', async () => {
  const { network } = new KillableWorld(nodeWorld())
  const plain = await network.listen(LOOPBACK, connection => ({ ...silent, data: () => connection.end() }))
  const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
  const tls = { context: () => ({ versions, authorities: '' }), checksName: true }
  const connecting = network.connect(plain.address, () => silent, undefined, tls)
  await expect(connecting.finally(() => plain.close())).rejects.toMatchObject({ problem: 'no-tls' })
})

test('a killed process closes its DNS records, which ends their programs and questions', async () => {
  const server = await NameServer.open()
  onTestFinished(() => server.close())
  const real = nodeWorld()
  const dns = await real.openDns!({ command: 'unused', servers: [server.address] }, real.clock)
  const world = new KillableWorld({ ...real, openDns: async () => dns })
  const { seen, settles } = witness()
  const record = { name: '_acme-challenge.example.test', value: 'value' }
  settles('wait', (await world.openDns!({ command: '', servers: [] }, world.clock)).whenVisible(record))
  await world.kill()
  await expect(dns.present(record)).rejects.toThrow('cancelled')
  await wait(5)
  expect([seen, real.clock.timers]).toEqual([[], 0])
})
