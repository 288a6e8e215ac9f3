import { describe, expect, test } from 'vitest'
import { begin, openWeb, type Web } from '../../../../test/support/clients/store-web.ts'
import { KvError } from '../../../kv/errors.ts'
import { bumpRevision } from '../../../kv/machine/restore.ts'

describe('a commit that is sent again', () => {
  async function write(web: Web, headers: Record<string, string> = {}) {
    const { ask } = web
    const id = await begin(web)
    await ask(`GET /kv/v1/keys/a?transaction=${id}`)
    await ask(`PUT /kv/v1/keys/a?transaction=${id}`, { body: 'mine' })
    const commit = async (name = id) => {
      const { status, body } = await ask(`POST /kv/v1/transactions/${name}/commit`, { headers })
      return [status, JSON.parse(body).revision]
    }
    return { id, commit }
  }

  test('is answered as the first time, until the transaction would have ended', async () => {
    const web = await openWeb()
    const { ask, clock } = web
    const { id, commit } = await write(web)
    const other = await write(web)
    expect(await Promise.all([commit(), commit()])).toEqual([
      [200, 2],
      [200, 2],
    ])
    await ask('PUT /kv/v1/keys/a', { body: 'later' })
    expect(await commit()).toEqual([200, 2])
    expect([await other.commit(), await other.commit()]).toEqual([
      [409, undefined],
      [409, undefined],
    ])
    expect((await ask(`PUT /kv/v1/keys/a?transaction=${id}`)).status).toBe(404)
    expect((await ask(`DELETE /kv/v1/transactions/${id}`)).status).toBe(404)
    expect((await ask('GET /kv/v1/keys/a')).body).toBe('later')
    await clock.advance(1_000)
    expect(await commit()).toEqual([404, undefined])
  })

  test('is answered by every broker if it has a session', async () => {
    const web = await openWeb()
    const { ask } = web
    await ask('POST /v3/lease/grant', { body: '{"TTL":60,"ID":"255"}' })
    const first = await write(web, { 'client-id': 'ff', sequence: '1' })
    expect(await first.commit()).toEqual([200, 2])
    await ask('PUT /kv/v1/keys/a', { body: 'later' })
    // Another broker does not know the transaction.
    expect(await first.commit('unknown')).toEqual([200, 2])
    const second = await write(web, { 'client-id': 'ff', sequence: '2' })
    expect(await second.commit('unknown')).toEqual([409, undefined])
    expect(await second.commit()).toEqual([409, undefined])
    expect((await ask('GET /kv/v1/keys/a')).body).toBe('later')
  })

  test.each([
    ['was written', true, [200, 2]],
    ['was not written', false, [409, undefined]],
  ])('after 503 tells that it %s, and cannot be changed or rolled back', async (_, isWritten, answer) => {
    const web = await openWeb()
    const { ask, log } = web
    await ask('POST /v3/lease/grant', { body: '{"TTL":60,"ID":"255"}' })
    const { id, commit } = await write(web, { 'client-id': 'ff', sequence: '1' })
    const append = log.append.bind(log)
    log.append = async commands => {
      log.append = append
      if (isWritten) setImmediate(() => void append(commands))
      throw new KvError('LEADER_CHANGED')
    }
    expect(await commit()).toEqual([503, undefined])
    await new Promise(resolve => setImmediate(resolve))
    expect((await ask(`DELETE /kv/v1/transactions/${id}`)).status).toBe(409)
    expect((await ask(`PUT /kv/v1/keys/b?transaction=${id}`)).status).toBe(404)
    // Only the same session and number can find out what has happened.
    for (const headers of [{}, { 'client-id': 'ff', sequence: '2' }] as Record<string, string>[])
      expect((await ask(`POST /kv/v1/transactions/${id}/commit`, { headers })).status).toBe(503)
    expect(await commit()).toEqual(answer)
    expect((await ask('GET /kv/v1/keys/a')).status).toBe(isWritten ? 200 : 404)
  })

  test('is carried out if the first one was refused', async () => {
    const web = await openWeb()
    const { ask } = web
    const { commit } = await write(web, { 'client-id': 'ff', sequence: '1' })
    expect(await commit()).toEqual([404, undefined]) // the session is a lease, which is missing
    await ask('POST /v3/lease/grant', { body: '{"TTL":60,"ID":"255"}' })
    expect(await commit()).toEqual([200, 2])
  })
})

test('a transaction goes on after the engine was built again', async () => {
  const web = await openWeb()
  const { ask } = web
  await ask('PUT /kv/v1/keys/a', { body: 'old' })
  const id = await begin(web)
  await ask('PUT /kv/v1/keys/b', { body: 'later' })
  await ask(`PUT /kv/v1/keys/c?transaction=${id}`, { body: 'mine' })
  await web.rebuild()
  expect((await ask(`GET /kv/v1/keys/a?transaction=${id}`)).body).toBe('old')
  expect((await ask(`POST /kv/v1/transactions/${id}/commit`)).status).toBe(200)
  expect((await ask('GET /kv/v1/keys/c')).body).toBe('mine')
})

test('a transaction ends when a snapshot is restored, because its revision means something else', async () => {
  const web = await openWeb()
  const id = await begin(web)
  await Promise.all([web.node.store.region.propose({ restore: bumpRevision(1, 0) }), web.clock.settle()])
  expect((await web.ask(`POST /kv/v1/transactions/${id}/commit`)).status).toBe(404)
})

describe('the isolation level', () => {
  /** Two transactions read `a` and `b`, and each writes one key. Returns the statuses of their commits. */
  async function race(query: string, written: readonly string[]): Promise<number[]> {
    const { ask } = await openWeb()
    const ids: string[] = []
    for (const key of written) {
      const { id } = JSON.parse((await ask(`POST /kv/v1/transactions${query}`)).body)
      for (const read of ['a', 'b']) await ask(`GET /kv/v1/keys/${read}?transaction=${id}`)
      await ask(`PUT /kv/v1/keys/${key}?transaction=${id}`, { body: 'mine' })
      ids.push(id)
    }
    const statuses: number[] = []
    for (const id of ids) statuses.push((await ask(`POST /kv/v1/transactions/${id}/commit`)).status)
    return statuses
  }

  test.each([
    ['', 409],
    ['?isolation=serializable', 409],
    ['?isolation=snapshot', 200],
  ])('"%s" refuses a lost update, and answers write skew with %i', async (query, status) => {
    expect(await race(query, ['a', 'a'])).toEqual([200, 409])
    expect(await race(query, ['a', 'b'])).toEqual([200, status])
  })

  test('must be a known one', async () => {
    const { status, body } = await (await openWeb()).ask('POST /kv/v1/transactions?isolation=none')
    expect([status, JSON.parse(body).message]).toEqual([
      400,
      'isolation is "none": use serializable or snapshot',
    ])
  })
})
