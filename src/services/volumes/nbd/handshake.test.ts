import { expect, test } from 'vitest'
import { be, NbdOption } from '../../../../test/support/clients/nbd-client.ts'
import { AUTHORIZER } from '../../../../test/support/fixtures/console-users.ts'
import { createVolume } from '../../../../test/support/fixtures/export-fixture.ts'
import { DB_BYTES, outcomeOf, playNbd } from '../../../../test/support/fixtures/nbd-fixture.ts'
import { silentLogger } from '../../../base/logger.ts'

const { EXPORT_NAME, ABORT, LIST, STARTTLS, GO, STRUCTURED_REPLY, LIST_META_CONTEXT, SET_META_CONTEXT } =
  NbdOption
const [WRITABLE, READ_ONLY] = [0b110_1101, 0b1_0000_0111]

test('describes the exports that a client may use, and refuses wrong options without closing', () =>
  playNbd(async ({ cluster, volume, connect }) => {
    await createVolume(cluster, 'foreign', { rules: [{ range: '10.9.0.0/16' }] })
    await createVolume(cluster, 'shown', { rules: [{ range: '10.0.0.0/8', isReadOnly: true }] })
    await volume.write('snapshot', { name: 'monday' })
    const client = await connect()
    expect(await client.list()).toEqual(['db', 'db@monday', 'shown'])

    const { logBytes } = await volume.usage()
    expect(await client.info('db/a')).toEqual({
      size: DB_BYTES,
      flags: WRITABLE,
      blockSizes: [1, 4096, 32 << 20],
    })
    expect((await volume.usage()).logBytes).toBe(logBytes)
    for (const name of ['db', 'db@monday', 'shown/a']) expect((await client.info(name)).flags).toBe(READ_ONLY)

    for (const name of ['', 'db/', 'db/a@monday', 'db/a/b', '../db'])
      expect(await outcomeOf(client.go(name))).toMatch(/^ERR_UNKNOWN an export name must be VOLUME, /)
    expect(await outcomeOf(client.go('other'))).toMatch(/^ERR_UNKNOWN .*loggerhead volume create/)
    expect(await outcomeOf(client.go('db@friday'))).toBe('ERR_UNKNOWN there is no snapshot friday')
    expect(await outcomeOf(client.go('foreign/a'))).toMatch(/^ERR_POLICY .*address/)
    expect(await outcomeOf(client.option(STARTTLS))).toMatch(/^ERR_POLICY .*nbds:/)
    expect(await outcomeOf(client.option(99, be(8, 0)))).toMatch(/^ERR_UNSUP/)
    for (const option of [LIST, GO, STRUCTURED_REPLY, LIST_META_CONTEXT])
      expect(await outcomeOf(client.option(option, be(4, 9)))).toMatch(/^ERR_INVALID/)
    await client.option(ABORT)
    await client.closed
  }))

test('BLOCK_STATUS needs structured replies, and a context that was chosen for the same export', () =>
  playNbd(async ({ connect }) => {
    const client = await connect()
    const choose = (query: string) => client.contexts(SET_META_CONTEXT, 'db', [query])
    expect(await outcomeOf(choose('base:allocation'))).toMatch(/^ERR_INVALID/)
    await client.option(STRUCTURED_REPLY)
    for (const queries of [[], ['base:']])
      expect(await client.contexts(LIST_META_CONTEXT, 'db', queries)).toEqual(['base:allocation'])
    expect([await choose('base:'), await choose('base:allocation')]).toEqual([[], ['base:allocation']])
    await client.go('db/a')
    expect(await outcomeOf(client.blockStatus(0, 512))).toMatch(/^EINVAL/)
  }))

test('serves EXPORT_NAME with and without padding, and closes for a name that it refuses', () =>
  playNbd(async ({ connect }) => {
    for (const [flags, bytes] of [
      [1, 134],
      [3, 10],
    ]) {
      const client = await connect(flags)
      client.sendOption(EXPORT_NAME, Buffer.from('db/a'))
      expect((await client.receive(bytes!)).subarray(0, 10)).toEqual(
        Buffer.concat([be(8, DB_BYTES), be(2, WRITABLE)]),
      )
      client.begin(DB_BYTES, WRITABLE)
      await client.flush()
    }
    const client = await connect()
    client.sendOption(EXPORT_NAME, Buffer.from('other'))
    expect(await outcomeOf(client.receive(1))).toBe('CLOSED')
  }))

test('closes a handshake that is malformed, too long or too slow', () =>
  playNbd(async ({ cluster, connect }) => {
    const clients = await Promise.all([connect(4), connect(), connect(), connect()])
    clients[1].send(Buffer.alloc(16))
    clients[2].send(Buffer.from('IHAVEOPT'), be(4, GO), be(4, 1 << 20))
    await cluster.pause(20_000)
    expect(clients.map(client => client.isClosed)).toEqual([true, true, true, false])
    await clients[3].list()
    await cluster.pause(11_000)
    expect(clients[3].isClosed).toBe(true)
  }))

test('a client without a certificate has the rights of ANONYMOUS, also after it has connected', () =>
  playNbd(
    async ({ cluster, fixture, open, connect }) => {
      const early = await open('db/a')
      await early.write(0, Buffer.of(1))
      // The first rule for the topic ends the right of everybody.
      await fixture.grant({ bob: ['READ TOPIC __volume.db'] })
      await cluster.until(() => early.isClosed, 2_500)
      expect(await outcomeOf(open('db'))).toBe(
        'ERR_POLICY the user ANONYMOUS needs the permission READ on the topic __volume.db',
      )
      expect(await (await connect()).list()).toEqual([])
      await fixture.grant({ ANONYMOUS: ['READ TOPIC __volume.db'] })
      expect((await open('db/a')).isReadOnly).toBe(true)
      await fixture.grant({ ANONYMOUS: ['WRITE TOPIC __volume.db'] })
      await (await open('db/a')).write(0, Buffer.of(2))
    },
    { settings: { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': true } },
  ))

test('logs why a client is refused, and that a holder can only read', async () => {
  const lines: string[] = []
  const logger = { ...silentLogger, limited: (_: string, __: object, text: string) => void lines.push(text) }
  await playNbd(
    async ({ open }) => {
      await (await open('db/a')).write(0, Buffer.of(1))
      for (const name of ['db', 'db/b', 'bd']) await outcomeOf(open(name))
    },
    { logger },
  )
  expect(lines).toEqual([
    expect.stringMatching(/NBD client 10.0.0.1 can only read db\/b: another holder/),
    expect.stringMatching(/NBD client 10.0.0.1 was refused: there is no volume bd/),
  ])
})
