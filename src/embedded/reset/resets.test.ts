import { describe, expect, test } from 'vitest'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import { rawTransactions } from '../../../test/support/clients/raw-transactions.ts'
import { fetchOnce, produce, startLiveBroker, valuesOf } from '../../../test/support/fixtures/live-broker.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { createCluster } from '../../index.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterUserScramCredentials } from '../../protocol/messages/alter-user-scram-credentials.ts'
import { DeleteRecords } from '../../protocol/messages/delete-records.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { SaslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import { saltPassword } from '../../security/credentials.ts'

const KEEP = { keepClients: true }
const options = { topics: ['t'], config: { 'transaction.state.log.num.partitions': 1 } }

describe('a reset that keeps clients', () => {
  test('lets a consumer that had not read everything continue with the new records', async () => {
    const { broker, client } = await startLiveBroker(options)
    await broker.produce('t', [{ value: 'read' }, { value: 'unread' }])
    await broker.reset(KEEP)
    expect(await fetchOnce(client, 't', 1)).toMatchObject({ errorCode: ErrorCode.NONE, logStartOffset: 2 })
    await broker.produce('t', { value: 'new' })
    expect(valuesOf((await fetchOnce(client, 't', 1)).records)).toEqual(['new'])
  })

  test('still refuses offsets that a client has deleted, or that never existed', async () => {
    const { broker, client } = await startLiveBroker(options)
    await broker.produce('t', { value: 'old' })
    await broker.reset(KEEP)
    expect((await fetchOnce(client, 't', -1)).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
    await broker.produce('t', { value: 'new' })
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2 }] }]
    await client.request(DeleteRecords, 2, { topics, timeoutMs: 1_000 })
    expect((await fetchOnce(client, 't', 0)).errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
  })

  test('neither delivers nor keeps the records of requests that a fault has delayed', async () => {
    const { broker, client, connect } = await startLiveBroker(options)
    await broker.produce('t', { value: 'old' })
    const faults = [broker.faults.delay('Fetch', 60_000), broker.faults.delay('Produce', 60_000)]
    const fetching = fetchOnce(await connect(), 't', 0, { maxWaitMs: 60_000 })
    const producing = produce(client, 't', ['late'])
    await expect.poll(() => faults.map(({ hits }) => hits), { interval: 1 }).toEqual([1, 1])
    await broker.reset(KEEP)
    expect((await producing).errorCode).toBe(ErrorCode.NONE)
    expect(await broker.records('t')).toEqual([])
    await broker.produce('t', { value: 'new' })
    expect(valuesOf((await fetching).records)).toEqual(['new'])
  })

  test.each([
    [true, ['other', 'second half']],
    [false, ['other']],
  ])('lets an open transaction go on, which holds back nothing (commit: %s)', async (isCommit, values) => {
    const { broker, client } = await startLiveBroker(options)
    const producer = await rawTransactions(client, 't')
    await producer.send('first half')
    await broker.reset(KEEP)
    await broker.produce('t', { value: 'other' })
    expect(await broker.records('t')).toMatchObject([{ value: 'other' }])
    await producer.send('second half')
    await producer.end(isCommit)
    expect((await broker.records('t')).map(({ value }) => value)).toEqual(values)
  })

  test('is remembered by a broker that was dead, or starts again', async () => {
    await using cluster = await createCluster({ topics: ['t'] })
    await cluster.produce('t', { value: 'old' })
    await cluster.kill(cluster.leaderOf('t', 0)!)
    await cluster.reset(KEEP)
    for (const id of [1, 2, 3]) await cluster.kill(id)
    await cluster.start()
    await cluster.produce('t', { value: 'new' })
    const client = await RawClient.connect(cluster.node(cluster.leaderOf('t', 0)!).port, 'localhost')
    expect(valuesOf((await fetchOnce(client, 't', 0)).records)).toEqual(['new'])
    await client.close()
  })
})

test('a full reset restores the passwords of the options, and their users stay logged in', async () => {
  const config = { 'connection.failed.authentication.delay.ms': 0 }
  const { broker, connect } = await startLiveBroker({ users: { app: 'secret' }, config })
  const logIn = async (password: string) => {
    const client = await connect()
    await client.request(SaslHandshake, 1, { mechanism: 'PLAIN' })
    const authBytes = Buffer.from(`\0app\0${password}`)
    return (await client.request(SaslAuthenticate, 2, { authBytes })).errorCode === 0 ? client : undefined
  }
  const client = (await logIn('secret'))!
  const upsertions = [{ name: 'app', mechanism: 1, ...(await saltPassword(1, 'other', new NodeRandom())) }]
  await client.request(AlterUserScramCredentials, 0, { deletions: [], upsertions })
  expect(await logIn('secret')).toBeUndefined()
  await broker.reset()
  expect([await logIn('other'), await logIn('secret')].map(Boolean)).toEqual([false, true])
  expect((await client.request(Metadata, 8, { topics: [] })).brokers).toHaveLength(1)
})

test('a misspelled option resets nothing', async () => {
  const { broker } = await startLiveBroker(options)
  await broker.produce('t', { value: 'kept' })
  await expect(broker.reset({ keepClient: true } as never)).rejects.toThrow(
    'keepClient is not an option of reset',
  )
  expect(await broker.records('t')).toHaveLength(1)
})
