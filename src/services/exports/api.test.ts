/** @module-tag system */
import { expect, test } from 'vitest'
import { CONSOLE_PORT, type ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'
import { basicLogin } from '../../../test/support/fixtures/console-users.ts'
import { createVolume, playExports } from '../../../test/support/fixtures/export-fixture.ts'
import { ipPrefixOf } from '../../base/ip-address.ts'

const SIZE = { size: 1 << 20 }

/** Returns a function that sends a request to a broker, and returns the status and the fields of the body. */
function callerOf({ cluster }: ConsoleFixture, headers: object = {}, nodeId = 1) {
  return async (line: string, input?: object) => {
    const all = { 'content-type': 'application/json', ...headers }
    const { status, body } = await cluster
      .portOf(nodeId, CONSOLE_PORT)
      .fetch(line, JSON.stringify(input), all)
    return { status, ...(body.at(0) === 0x7b && JSON.parse(String(body))) }
  }
}

test('each operation needs its rights, and an address list those to read and write', () => {
  const rights = ['CREATE', 'DELETE', 'DESCRIBE', 'ALTER', 'READ', 'WRITE']
  const rules = (all: string[]) => all.map(right => `${right} TOPIC __volume.db` as `READ TOPIC ${string}`)
  // The other rights imply DESCRIBE.
  const users = Object.fromEntries(
    rights.map(lack => [lack, lack === 'DESCRIBE' ? [] : rules(rights.filter(right => right !== lack))]),
  )
  const story = async (fixture: ConsoleFixture) => {
    const as = (user: string) => callerOf(fixture, { authorization: basicLogin(user) })
    for (const [line, input, needed] of [
      ['PUT /volumes/db', SIZE, 'CREATE READ WRITE'],
      ['GET /volumes/db', undefined, 'DESCRIBE'],
      ['POST /volumes/db/configure', SIZE, 'ALTER'],
      ['POST /volumes/db/configure', { rules: [] }, 'ALTER READ WRITE'],
      ['POST /volumes/db/snapshot', { name: 'a' }, 'ALTER'],
      ['POST /volumes/db/rollback', { name: 'a' }, 'ALTER WRITE DELETE'],
      ['POST /volumes/db/deleteSnapshot', { name: 'a' }, 'ALTER DELETE'],
      ['POST /volumes/db/release', {}, 'ALTER'],
      ['DELETE /volumes/db', undefined, 'DELETE'],
    ] as const) {
      for (const right of needed.split(' '))
        expect((await as(right)(line, input)).message, line).toContain(`needs the permission ${right}`)
      expect((await as('DESCRIBE')('GET /volumes')).rows).toEqual([])
      expect(
        (await as(rights.find(one => !needed.includes(one) && one !== 'DESCRIBE')!)(line, input)).status,
      ).toBe(200)
    }
    expect((await callerOf(fixture)('GET /volumes')).status).toBe(401)
    const ofPage = { authorization: basicLogin('admin'), 'sec-fetch-site': 'cross-site' }
    expect((await callerOf(fixture, ofPage)('PUT /volumes/db', SIZE)).status).toBe(403)
    expect((await as('admin')('POST /volumes/db/write', {})).message).toContain('there is no route')
  }
  return playExports(story, { users })
})

test('one of two creations wins, and one that was cut off can be repeated or deleted', () =>
  playExports(
    async fixture => {
      const call = callerOf(fixture)
      const racing = [1, 2].map(nodeId =>
        callerOf(fixture, {}, nodeId)('PUT /volumes/db', { size: nodeId << 20 }),
      )
      const statuses = (await Promise.all(racing)).map(({ status }) => status)
      expect(statuses.toSorted()).toEqual([200, 409])
      expect((await call('GET /volumes/db')).size).toBe((statuses.indexOf(200) + 1) << 20)
      const logs = await fixture.cluster.served.get(1)!.blobLogs('volumes')
      for (const name of ['x', 'y']) await logs.create(name)
      expect((await call('GET /volumes?after=db')).rows[0].problem).toContain('is still being created')
      expect((await call('PUT /volumes/x', SIZE)).status).toBe(200)
      expect((await call('DELETE /volumes/y')).status).toBe(200)
      expect((await call('GET /volumes')).rows).toMatchObject([{ name: 'db' }, { name: 'x', ...SIZE }])
    },
    { brokers: 3 },
  ))

test('a volume with a living holder is deleted only by force', () =>
  playExports(async fixture => {
    const call = callerOf(fixture)
    const volume = await createVolume(fixture.cluster, 'db')
    const holder = { holder: 'host-a', address: ipPrefixOf('10.0.0.1')! }
    await volume.write('attach', { ...holder, connection: (await volume.write('open', holder)).connection! })
    expect(await fixture.cluster.brokers.get(1)!.metrics()).toMatch(
      /^loggerhead_volumes_live_bytes\{volume="db"\} [1-9]/m,
    )
    expect(await call('DELETE /volumes/db')).toMatchObject({ status: 409, error: 'InUse' })
    expect((await call('DELETE /volumes/db?force=true')).status).toBe(200)
    expect((await call('GET /volumes/db')).status).toBe(404)
  }))

test('without a majority, a snapshot has an unknown outcome, and the list still answers', () =>
  playExports(
    async fixture => {
      const { cluster } = fixture
      await createVolume(cluster, 'db')
      const leader = cluster.leadersOf('__volume.db', 1)[0]!
      const call = callerOf(fixture, {}, leader)
      // The leader would notice killed followers at once, and refuse the command.
      for (const nodeId of cluster.nodes) if (nodeId !== leader) cluster.hosts.get(nodeId)!.clock.pause()
      expect((await call('POST /volumes/db/snapshot', { name: 'a' })).error).toBe('OUTCOME_UNKNOWN')
      const start = cluster.simulation.schedule.now
      expect((await call('GET /volumes')).rows).toEqual([{ name: 'db', problem: expect.any(String) }])
      expect(cluster.simulation.schedule.now - start).toBeLessThan(5_000)
      expect((await call('DELETE /volumes/db')).status).toBe(503)
    },
    { brokers: 3 },
  ))

test('a long list comes in pages', () =>
  playExports(async fixture => {
    const call = callerOf(fixture)
    for (let number = 100; number <= 200; number++) await call(`PUT /files/f${number}`, {})
    expect(await call('GET /files')).toMatchObject({ rows: { length: 100 }, isTruncated: true })
    expect(await call('GET /files?after=f199')).toMatchObject({
      rows: [{ name: 'f200' }],
      isTruncated: false,
    })
  }))

test('the command names an address from which the address list lets a client in', () =>
  playExports(async fixture => {
    const call = callerOf(fixture)
    await call('PUT /volumes/db', SIZE)
    expect((await call('GET /volumes/db')).command).toContain(' localhost 10809 ')
    await call('POST /volumes/db/configure', { rules: [{ range: '::1' }, { range: '10.0.0.0/24' }] })
    expect((await call('GET /volumes/db')).command).toContain(' broker-1 10809 ')
  }))
