import { expect, test, vi } from 'vitest'
import { callStore } from '../../../test/support/clients/store-calls.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { signedLoginsOn } from '../../../test/support/fakes/signed-logins.ts'
import { usersOf } from '../../../test/support/fakes/users.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { type LogFields, silentLogger } from '../../base/logger.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { bytes, message, type ProtobufFields, string } from '../../protocol/protobuf/protobuf-message.ts'
import { LoginRecords } from '../../security/login-records.ts'
import { loadConfig } from '../../settings/load.ts'
import { RangeRequest, RangeResponse } from '../messages.ts'
import { ClusterKvAccounts } from './cluster-kv-accounts.ts'

const Login = { name: string(1), password: string(2) }
const Token = { token: string(2) }

const headersOf = (token: string | undefined): Record<string, string> =>
  token === undefined ? {} : { token }

test('users and roles are the same on all brokers, and a login on one is valid on the others', () =>
  SimulatedCluster.play(async cluster => {
    const change = (nodeId: number, name: string, fields: ProtobufFields, body: object, token?: string) =>
      callStore(cluster.portOf(nodeId), `Auth/${name}`, [fields, {}], body, headersOf(token))
    const User = { user: string(1), role: string(2) }
    const Permission = { name: string(1), perm: message(2, { key: bytes(2) }) }
    await change(1, 'UserAdd', Login, { name: 'root', password: 'pw' })
    await change(2, 'UserGrantRole', User, { user: 'root', role: 'root' })
    await change(3, 'UserAdd', Login, { name: 'alice', password: 'pw' })
    await expect(change(1, 'UserAdd', Login, { name: 'alice' })).rejects.toThrow('user name already exists')
    await change(2, 'RoleAdd', Login, { name: 'r' })
    await change(3, 'RoleGrantPermission', Permission, { name: 'r', perm: { key: Buffer.from('a') } })
    await change(1, 'UserGrantRole', User, { user: 'alice', role: 'r' })
    await change(2, 'AuthEnable', {}, {})
    const logIn = async (nodeId: number, name: string) =>
      (await callStore(cluster.portOf(nodeId), 'Auth/Authenticate', [Login, Token], { name, password: 'pw' }))
        .token
    const [alice, root] = [await logIn(1, 'alice'), await logIn(3, 'root')]
    const read = (nodeId: number, key: string, token?: string) =>
      callStore(
        cluster.portOf(nodeId),
        'KV/Range',
        [RangeRequest, RangeResponse],
        { key: Buffer.from(key) },
        headersOf(token),
      )
    for (const nodeId of [1, 2, 3]) {
      await read(nodeId, 'a', alice)
      await expect(read(nodeId, 'b', alice)).rejects.toThrow('permission denied')
      await expect(read(nodeId, 'a')).rejects.toThrow('user name is empty')
    }
    await change(1, 'UserDelete', Login, { name: 'alice' }, root)
    for (const nodeId of [1, 2, 3])
      await expect(read(nodeId, 'a', alice)).rejects.toThrow('invalid auth token')
  }))

test('a change is not sent again if its controller was deposed after the append', () =>
  SimulatedCluster.play(async cluster => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const { admin } = cluster.brokers.get(controllerId)!.context.cluster
    const addRole = (name: string) =>
      callStore(cluster.portOf((controllerId % 3) + 1), 'Auth/RoleAdd', [Login, {}], { name })
    await addRole('first')
    const changeAccess = admin.changeAccess.bind(admin)
    admin.changeAccess = async decide => {
      await changeAccess(decide)
      throw new KafkaError('NOT_CONTROLLER')
    }
    await expect(addRole('second')).rejects.toThrow('timed out')
    await expect(addRole('second')).rejects.toThrow('already exists')
  }))

test('changes that wait for their turn at a stopping controller go to the next one', () =>
  SimulatedCluster.play(async cluster => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const { metadataLog, admin } = cluster.brokers.get(controllerId)!.context.cluster
    const addRole = (name: string) =>
      callStore(cluster.portOf((controllerId % 3) + 1), 'Auth/RoleAdd', [Login, {}], { name })
    await addRole('first')
    // An earlier change keeps its turn until the controller has begun to hand over.
    const earlier = Promise.withResolvers<void>()
    vi.spyOn(metadataLog, 'whenReplayed').mockReturnValueOnce(earlier.promise)
    void admin.changeAccess(() => ({ changes: [], result: undefined }))
    const adding = addRole('second')
    await cluster.pause(100)
    const closing = cluster.served.get(controllerId)!.close()
    while (metadataLog.replica.isServing) await cluster.pause(0.1)
    earlier.resolve()
    await Promise.all([adding, closing])
    await expect(addRole('second')).rejects.toThrow('already exists')
  }))

test('the log has the address from which a login has failed', async () => {
  const [clock, random, metadata] = [new ManualClock(), new SeededRandom(1), new MetadataImage()]
  const lines: LogFields[] = []
  const accounts = new ClusterKvAccounts({
    ...{
      config: loadConfig({}),
      cluster: { metadata, leaders: { handleAsController() {} } } as unknown as Cluster,
      clock,
      random,
    },
    logger: { ...silentLogger, limited: (_, fields) => void lines.push(fields) },
    signedLogins: signedLoginsOn(new LoginRecords(), clock),
    users: usersOf(loadConfig({}), metadata, clock),
  })
  const login = `Basic ${Buffer.from('alice:guess').toString('base64')}`
  let outcomes: unknown[] | undefined
  const asking = Promise.all([
    accounts.userOf(login, { host: '10.0.0.1' }),
    accounts.hasPassword('bob', 'guess', { host: '10.0.0.2' }),
  ]).then(all => {
    outcomes = all
  })
  while (!outcomes) await Promise.race([asking, clock.advance(100)])
  expect(outcomes).toEqual([undefined, false])
  expect(new Set(lines)).toEqual(
    new Set(['10.0.0.1', '10.0.0.2'].map(client => ({ event: 'login-failed', client, service: 'kv' }))),
  )
})
