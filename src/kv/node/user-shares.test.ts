/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { post } from '../../../test/support/clients/store-calls.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'

const QUOTA = 400_000
const VALUE = 'x'.repeat(10_000)
const FULL = 'database space exceeded'
const base64 = (text: string) => Buffer.from(text).toString('base64')

/** A store in which each user may use the keys that begin with the user's name. */
class Scene {
  readonly cluster: SimulatedCluster
  #requests = 0

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  static play(users: readonly string[], story: (fixture: Scene) => Promise<void>) {
    return SimulatedCluster.play(
      async cluster => {
        const auth = (path: string, body = {}) => post(cluster.portOf(1), `auth/${path}`, body)
        for (const name of ['root', ...users]) {
          const perm = { permType: 'READWRITE', key: base64(name), range_end: base64(`${name}~`) }
          await auth('user/add', { name, password: 'pw' })
          await auth('role/add', { name })
          await auth('role/grant', { name, perm })
          await auth('user/grant', { user: name, role: name })
        }
        await auth('enable')
        await story(new Scene(cluster))
      },
      { 'loggerhead.kv.quota.bytes': QUOTA },
    )
  }

  /** Sends each request to another broker. Returns the body of the response. */
  async fetch(user: string, line: string, body = '', headers = {}): Promise<string> {
    const port = this.cluster.portOf(1 + (this.#requests++ % 3))
    return String(
      (await port.fetch(line, body, { authorization: `Basic ${base64(`${user}:pw`)}`, ...headers })).body,
    )
  }

  call(user: string, path: string, body: object, headers = {}): Promise<string> {
    return this.fetch(user, `POST /v3/${path}`, JSON.stringify(body), headers)
  }

  put(user: string, { key = `/${this.#requests}`, value = VALUE, headers = {} } = {}): Promise<string> {
    return this.call(user, 'kv/put', { key: base64(user + key), value: base64(value) }, headers)
  }

  /** Writes until the store is full for the writer. Returns the fraction of the quota that it has taken. */
  async fill(write: (count: number) => Promise<string>): Promise<number> {
    let count = 0
    while (count < 50 && !(await write(count)).includes(FULL)) count++
    return (count * VALUE.length) / QUOTA
  }

  /** Deletes the keys of a user. Returns the revision. */
  async clear(user: string, headers = {}): Promise<string> {
    const range = { key: base64(user), range_end: base64(`${user}~`) }
    return JSON.parse(await this.call(user, 'kv/deleterange', range, headers)).header.revision
  }

  async split(key: string): Promise<void> {
    const store = await this.cluster.brokers.get(1)!.context.store.open()
    await store.regions.split(Buffer.from(key))
    await this.cluster.pause(500)
  }

  async expectRoomForOthers(): Promise<void> {
    for (const user of ['bob', 'bob', 'bob', 'root']) expect(await this.put(user)).toContain('revision')
    expect(await this.call('root', 'maintenance/alarm', {})).not.toContain('NOSPACE')
  }
}

const play = (story: (fixture: Scene) => Promise<void>) => Scene.play(['ann', 'bob'], story)
const sessionOf = (lease: number, sequence: number) => ({
  'client-id': lease.toString(16),
  sequence: `${sequence}`,
})

test('a user gets four fifths of the quota, also after a restart and a split, and again after a compaction', () =>
  play(async fixture => {
    const fill = () => fixture.fill(() => fixture.put('ann'))
    for (let count = 0; count < 15; count++) await fixture.put('ann')
    await fixture.call('root', 'kv/compaction', { revision: 16 })
    expect(await fill()).toBeCloseTo(0.4, 1)
    for (const nodeId of [1, 2, 3]) {
      await fixture.cluster.brokers.get(nodeId)!.close()
      await fixture.cluster.start(nodeId)
      await fixture.cluster.pause(3_000)
    }
    expect(await fill()).toBe(0)
    await fixture.split('a')
    expect(await fill()).toBe(0)
    await fixture.call('root', 'kv/compaction', { revision: await fixture.clear('ann'), physical: true })
    expect(await fill()).toBeCloseTo(0.8, 1)
    await fixture.expectRoomForOthers()
  }))

test('the only user besides root gets the whole quota', () =>
  Scene.play(['ann'], async fixture => {
    expect(await fixture.fill(() => fixture.put('ann'))).toBeGreaterThan(0.95)
  }))

test('the share holds for transactions, elections and plain HTTP, and for writes that come at once', () =>
  play(async fixture => {
    await fixture.fill(async () => (await Promise.all([1, 2, 3].map(() => fixture.put('ann')))).join())
    await fixture.fill(() => fixture.put('ann'))
    const [key, value] = [base64('ann/x'), base64(VALUE)]
    expect(await fixture.fetch('ann', 'PUT /kv/v1/keys/ann', VALUE)).toContain(FULL)
    expect(await fixture.call('ann', 'kv/txn', { success: [{ request_put: { key, value } }] })).toContain(
      FULL,
    )
    expect(await fixture.call('ann', 'election/campaign', { name: key, value })).toContain(FULL)
    await fixture.expectRoomForOthers()
  }))

test('a small transaction cannot exceed the share by copying values', () =>
  play(async fixture => {
    const keys = Array.from({ length: 25 }, (_, at) => `/${at}`)
    for (const key of keys) await fixture.put('ann', { key })
    const success = keys.map(key => ({ request_put: { key: base64(`ann${key}`), ignore_value: true } }))
    expect(await fixture.call('ann', 'kv/txn', { success })).toContain(FULL)
    expect(await fixture.call('ann', 'kv/txn', { success: success.slice(-2) })).toContain('revision')
  }))

test('long keys leave room for others, although their deletion makes the store larger', () =>
  play(async fixture => {
    await fixture.fill(count => fixture.put('ann', { key: `/${count}`.padEnd(4_000, '\0'), value: '' }))
    await fixture.clear('ann')
    await fixture.expectRoomForOthers()
  }))

test.each([false, true])('a session above its share can repeat a write, and delete (split: %s)', isSplit =>
  play(async fixture => {
    await fixture.call('ann', 'lease/grant', { ID: 1, TTL: 600 })
    if (isSplit) await fixture.split('a')
    let last = 0
    const put = (sequence: number) => fixture.put('ann', { headers: sessionOf(1, sequence) })
    expect(await fixture.fill(() => put(++last))).toBeCloseTo(0.8, 1)
    expect(await put(last - 1)).toContain('revision')
    await fixture.clear('ann', sessionOf(1, last + 1))
    await fixture.expectRoomForOthers()
  }),
)

test.each([false, true])('the answers that sessions store count towards the share (split: %s)', isSplit =>
  play(async fixture => {
    await fixture.put('ann', { key: '' })
    if (isSplit) await fixture.split('z')
    const read = async (count: number) => {
      await fixture.call('ann', 'lease/grant', { ID: count + 1, TTL: 600 })
      return fixture.call(
        'ann',
        'kv/txn',
        { success: [{ request_range: { key: base64('ann') } }] },
        sessionOf(count + 1, 1),
      )
    }
    expect(await fixture.fill(read)).toBeLessThan(0.85)
    await fixture.expectRoomForOthers()
  }),
)

test('many sessions with small answers leave room for others', () =>
  play(async fixture => {
    await fixture.fill(() => fixture.put('ann'))
    const success = Array(120).fill({ request_delete_range: { key: base64('ann') } })
    for (let lease = 1; lease <= 80; lease++) {
      await fixture.call('ann', 'lease/grant', { ID: lease, TTL: 600 })
      if ((await fixture.call('ann', 'kv/txn', { success }, sessionOf(lease, 1))).includes(FULL)) break
    }
    await fixture.expectRoomForOthers()
  }))
