import { afterEach, beforeEach, expect, test } from 'vitest'
import { NameServer } from '../../../test/support/fakes/name-server.ts'
import { cancelLookups, lookUpIn, type NameSources } from './host-lookup.ts'

const KUBERNETES = 'search shop.svc.cluster.local svc.cluster.local\nnameserver 10.96.0.10\noptions ndots:5\n'

let server: NameServer
beforeEach(async () => {
  server = await NameServer.open()
})
afterEach(() => server.close())

type Files = Partial<Record<Parameters<NameSources['read']>[0], string>>

/** Looks a name up on a machine with these files in `/etc`. There, getaddrinfo knows every name. */
async function lookUp(name: string, files: Files = {}, env = {}): Promise<string[]> {
  const sources: NameSources = {
    read: file => ({ 'resolv.conf': 'search .', 'nsswitch.conf': 'hosts: files dns', ...files })[file] ?? '',
    env,
    servers: [server.address],
    getaddrinfo: async () => [{ address: 'from getaddrinfo', family: 4 }],
  }
  return (await lookUpIn(sources, name)).map(({ address }) => address)
}

test('the hosts file comes before the name server, with all its lines and aliases', async () => {
  const hosts =
    '# 10.0.0.9 kafka\nfd00::1 kafka\n10.0.0.1\tkafka.example Kafka # old\n10.0.0.2 kafka-2 #kafka\n'
  expect(await lookUp('KAFKA', { hosts })).toEqual(['10.0.0.1', 'fd00::1'])
  expect(await lookUp('kafka.example.', { hosts })).toEqual(['10.0.0.1'])
  expect(server.asked).toEqual([])
})

test('localhost needs neither a hosts file nor a name server', async () => {
  expect(await lookUp('localhost')).toEqual(['127.0.0.1', '::1'])
  expect(await lookUp('localhost', { hosts: '127.0.0.1 localhost' })).toEqual(['127.0.0.1'])
  expect(server.asked).toEqual([])
})

test('a name may have several addresses, or only one of IPv6', async () => {
  server.names.set('my_kafka', ['fd00:0:0:0:0:0:0:1', '10.0.0.1', '10.0.0.2'])
  server.names.set('six', ['fd00:0:0:0:0:0:0:6'])
  expect(await lookUp('my_kafka')).toEqual(['10.0.0.1', '10.0.0.2', 'fd00::1'])
  expect(await lookUp('six')).toEqual(['fd00::6'])
})

test('a changed address is found although the old one has not expired', async () => {
  for (const address of ['10.0.0.1', '10.0.0.2']) {
    server.names.set('kafka', [address])
    expect(await lookUp('kafka')).toEqual([address])
  }
})

test('the search list is tried in order, and goes on after a failure of the server', async () => {
  server.names.set('kafka-0.kafka.shop.svc.cluster.local', 'failure')
  server.names.set('kafka-0.kafka.svc.cluster.local', ['10.0.0.1'])
  server.names.set('kafka-0.kafka', ['10.0.0.2'])
  expect(await lookUp('kafka-0.kafka', { 'resolv.conf': KUBERNETES })).toEqual(['10.0.0.1'])
})

test.each([
  ['kafka', 'search a b', {}, ['kafka.a', 'kafka.b', 'kafka']],
  ['kafka.x', 'search a', {}, ['kafka.x', 'kafka.x.a']],
  ['kafka.x', 'search a\noptions timeout:3 ndots:2', {}, ['kafka.x.a', 'kafka.x']],
  ['kafka', 'search a\noptions ndots:0', {}, ['kafka', 'kafka.a']],
  ['kafka.', 'search a', {}, ['kafka']],
  ['kafka', 'search a\ndomain b ; the last line counts', {}, ['kafka.b', 'kafka']],
  ['kafka.x', 'search a', { LOCALDOMAIN: 'b', RES_OPTIONS: 'ndots:2' }, ['kafka.x.b', 'kafka.x']],
])('for %s with %j and %j, the name server is asked for %j', async (name, config, env, asked) => {
  const error = { code: 'ENOTFOUND', hostname: name }
  await expect(lookUp(name, { 'resolv.conf': config }, env)).rejects.toMatchObject(error)
  expect(server.asked).toEqual(asked)
})

test('getaddrinfo gets an unknown name only if the machine has further sources', async () => {
  const files = { 'nsswitch.conf': 'passwd: files\nhosts: files mdns4_minimal [NOTFOUND=return] dns\n' }
  expect(await lookUp('printer.local', files)).toEqual(['from getaddrinfo'])
  server.names.set('kafka', ['10.0.0.1'])
  expect(await lookUp('kafka', files)).toEqual(['10.0.0.1'])
  server.names.set('kafka', 'failure')
  await expect(lookUp('kafka')).rejects.toMatchObject({ code: 'EAI_AGAIN' })
})

test('names that the server ignores delay no other name, and their look-ups can be cancelled', async () => {
  const ignored = Array.from({ length: 20 }, (_, index) => `stopped-${index}`)
  for (const name of ignored) server.names.set(name, 'ignored')
  server.names.set('kafka', ['10.0.0.1'])
  const files = { 'resolv.conf': 'search a\noptions ndots:0 timeout:30', 'nsswitch.conf': 'hosts: dns nis' }
  const hanging = Promise.allSettled(ignored.map(name => lookUp(name, files)))
  expect(await lookUp('kafka')).toEqual(['10.0.0.1'])
  cancelLookups()
  expect(new Set((await hanging).map(({ status }) => status))).toEqual(new Set(['rejected']))
})
