import { afterEach, describe, expect, test, vi } from 'vitest'
import { FakeConnection } from '../../test/support/fakes/fake-connection.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { startLiveBroker } from '../../test/support/fixtures/live-broker.ts'
import type { ConnectionEvents, Network } from '../base/network.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { encodeResponse } from '../protocol/header.ts'
import { ApiVersions } from '../protocol/messages/api-versions.ts'
import { ListGroups } from '../protocol/messages/list-groups.ts'
import { SaslAuthenticate } from '../protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../protocol/messages/sasl-handshake.ts'
import { BrokerConnection } from './broker-connection.ts'
import { KafkaClient } from './kafka-client.ts'
import type { ClientLogin } from './login.ts'

const clients: KafkaClient[] = []
afterEach(async () => {
  for (const client of clients.splice(0)) await client.close()
})

const alice = { mechanism: 'PLAIN', user: 'alice', password: 'turtle' } as const

describe('a client', () => {
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule'
  const users = {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.jaas.config': `${module} required user_alice="turtle";`,
  }

  /** Asks a broker for its topics. */
  async function ask(config: Record<string, string>, login?: ClientLogin) {
    const { broker } = await startLiveBroker({ config })
    const bootstrap = [{ host: '127.0.0.1', port: broker.port }]
    const client = new KafkaClient({ bootstrap, world: nodeWorld(), login })
    clients.push(client)
    return client.refresh(null)
  }

  test('logs in', async () => {
    expect(await ask(users, alice)).toEqual([])
  })

  test('uses SCRAM-SHA-512 if the broker offers only that, unless the user has chosen a mechanism', async () => {
    const config = {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
      'loggerhead.users': 'alice:turtle',
    }
    const chosen = { ...alice, mechanism: 'SCRAM-SHA-256' } as const
    expect(await ask(config, { ...chosen, isDefault: true })).toEqual([])
    await expect(ask(config, chosen)).rejects.toThrow('only SCRAM-SHA-512')
  })

  test('remembers the mechanism that it has found, so that later connections log in at once', async () => {
    const config = {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
      'loggerhead.users': 'alice:turtle',
    }
    const { broker } = await startLiveBroker({ config })
    const address = { nodeId: 1, host: '127.0.0.1', port: broker.port, rack: null }
    const world = nodeWorld()
    const connect = vi.spyOn(world.network, 'connect')
    const login = { ...alice, mechanism: 'SCRAM-SHA-256', isDefault: true } as const
    const client = new KafkaClient({ bootstrap: [address], world, login })
    clients.push(client)
    for (let count = 0; count < 3; count++) (await client.openConnection(address)).close()
    expect(connect).toHaveBeenCalledTimes(4)
  })

  test.each([
    ['a wrong password', users, { ...alice, password: 'hare' }, /rejected alice with PLAIN/],
    ['a missing login', users, undefined, /requires authentication \(PLAIN\)/],
    [
      'another mechanism',
      users,
      { ...alice, mechanism: 'SCRAM-SHA-256' },
      /not offer SCRAM-SHA-256, only PLAIN/,
    ],
    [
      'that only PLAIN is offered, which is never a default,',
      users,
      { ...alice, mechanism: 'SCRAM-SHA-256', isDefault: true },
      /not offer SCRAM-SHA-256, only PLAIN/,
    ],
    ['a broker without logins', {}, alice, /this port does not use authentication/],
  ] as const)('reports %s at once, without the password', async (_, config, login, text) => {
    const error = await ask(config, login).catch((error: Error) => error)
    expect(error).toMatchObject({ message: expect.stringMatching(text) })
    expect(String(error)).not.toMatch(/turtle|hare/)
  })
})

/** A broker whose sessions last 10 s. It answers ListGroups only when the test wants it. */
class BrokerWithSessions implements Pick<Network, 'connect'> {
  readonly requests: string[] = []
  password = 'turtle'
  #release = () => {}

  connect: Network['connect'] = async (_, begin) => {
    const connection = new FakeConnection()
    const events = begin(connection)
    connection.send = ([...parts]) => this.#answer(Buffer.concat(parts), events)
    connection.destroy = () => events.close()
    return connection
  }

  releaseGroups(): void {
    this.#release()
  }

  #answer(frame: Buffer, events: ConnectionEvents): void {
    const version = frame.readInt16BE(6)
    const id = frame.readInt32BE(8)
    const send = (parts: Buffer[]) => setImmediate(() => events.data(Buffer.concat(parts)))
    const apis = [ApiVersions, SaslHandshake, SaslAuthenticate, ListGroups]
    const api = apis.find(({ key }) => key === frame.readInt16BE(4))!
    this.requests.push(api.name)
    if (api === ApiVersions) {
      const apiKeys = apis.map(({ key, versions: [minVersion, maxVersion] }) => ({
        apiKey: key,
        minVersion,
        maxVersion,
      }))
      send(encodeResponse(ApiVersions, version, id, { errorCode: 0, apiKeys }))
    }
    if (api === SaslHandshake)
      send(encodeResponse(SaslHandshake, version, id, { errorCode: 0, mechanisms: ['PLAIN'] }))
    if (api === SaslAuthenticate) {
      const errorCode = frame.includes(this.password) ? 0 : 58
      const answer = { errorCode, errorMessage: null, authBytes: Buffer.alloc(0), sessionLifetimeMs: 10_000 }
      send(encodeResponse(SaslAuthenticate, version, id, answer))
    }
    if (api === ListGroups)
      this.#release = () => send(encodeResponse(ListGroups, version, id, { errorCode: 0, groups: [] }))
  }
}

describe('before its session ends', () => {
  async function open() {
    const broker = new BrokerWithSessions()
    const clock = new ManualClock()
    const world = {
      clock,
      network: { ...nodeWorld().network, connect: broker.connect },
      random: new SeededRandom(1),
    }
    const options = { clientId: 'test', timeoutMs: 60_000, world, login: alice }
    const connection = await BrokerConnection.open({ host: 'broker', port: 9092 }, options)
    return { broker, clock, connection }
  }

  const login = ['SaslHandshake', 'SaslAuthenticate']

  test('a client logs in again and again', async () => {
    const { broker, clock, connection } = await open()
    await clock.advance(8_000)
    expect(broker.requests).toEqual(['ApiVersions', ...login])
    await clock.advance(1_000)
    expect(broker.requests).toEqual(['ApiVersions', ...login, ...login])
    await clock.advance(9_000)
    expect(broker.requests).toHaveLength(7)
    connection.close()
    expect(clock.timers).toBe(0)
  })

  test('a client waits for its responses, and holds back new requests until it has logged in', async () => {
    const { broker, clock, connection } = await open()
    const first = connection.request(ListGroups, {})
    await clock.advance(9_000)
    const second = connection.request(ListGroups, {})
    await clock.settle()
    expect(broker.requests).toEqual(['ApiVersions', ...login, 'ListGroups'])
    broker.releaseGroups()
    await first
    await expect
      .poll(() => broker.requests)
      .toEqual(['ApiVersions', ...login, 'ListGroups', ...login, 'ListGroups'])
    broker.releaseGroups()
    expect(await second).toMatchObject({ errorCode: 0 })
  })

  test('a client whose password has changed closes its connection', async () => {
    const { broker, clock, connection } = await open()
    broker.password = 'other'
    await clock.advance(9_000)
    await expect.poll(() => connection.isOpen).toBe(false)
    await expect(connection.request(ListGroups, {})).rejects.toThrow('rejected alice with PLAIN')
  })
})
