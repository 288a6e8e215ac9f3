import { once } from 'node:events'
import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect, test } from 'vitest'
import { RawClient } from '../../../test/support/clients/raw-client.ts'
import { berCertificate } from '../../../test/support/fixtures/ber.ts'
import { certificatePath, certificateText } from '../../../test/support/fixtures/certificates.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { createBroker } from '../../index.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { RevokeUsers } from '../../protocol/messages/revoke-users.ts'

const ca = certificateText('authority.pem')
const alice = certificateText('alice.pem')

async function open(rules: string, trusted = ca) {
  const server = certificateText('server.pem')
  return createBroker({
    host: '127.0.0.1',
    dataDir: await temporaryFolder(),
    config: {
      listeners: 'SSL://127.0.0.1:0',
      'ssl.keystore.key': server,
      'ssl.keystore.certificate.chain': server,
      'ssl.truststore.certificates': trusted,
      'ssl.client.auth': 'requested',
      'ssl.principal.mapping.rules': rules,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:alice',
    },
  })
}

async function createTopic(client: RawClient): Promise<number> {
  const topic = { name: 'a', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const { topics } = await client.request(CreateTopics, 5, { topics: [topic], timeoutMs: 5_000 })
  return topics[0]!.errorCode
}

test('the name in a client certificate is the user, and a client without one is anonymous', async () => {
  const broker = await open('RULE:^.*CN=(.*?)$/$1/')
  const anonymous = await RawClient.connect(broker.port, '127.0.0.1', { ca })
  const client = await RawClient.connect(broker.port, '127.0.0.1', { ca, cert: alice, key: alice })
  expect(await createTopic(anonymous)).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  expect(await createTopic(client)).toBe(ErrorCode.NONE)
  anonymous.close()
  client.close()
  await broker.close()
})

test("revoking a certificate's user closes its connections, and it can connect again", async () => {
  const broker = await open('RULE:^.*CN=(.*?)$/$1/')
  const dial = () => RawClient.connect(broker.port, '127.0.0.1', { ca, cert: alice, key: alice })
  const before = await dial()
  for (const name of ['bob', 'alice']) await before.request(RevokeUsers, 0, { users: [name] })
  await expect(createTopic(before)).rejects.toThrow()
  const after = await dial()
  expect(await createTopic(after)).toBe(ErrorCode.NONE)
  after.close()
  await broker.close()
})

test('a client whose subject has an indefinite BER length is served under its name', async () => {
  const identity = berCertificate('alice')
  const broker = await open('RULE:^CN=(.*)$/$1/', identity.cert)
  const client = await RawClient.connect(broker.port, '127.0.0.1', { ca, ...identity })
  expect(await createTopic(client)).toBe(ErrorCode.NONE)
  client.close()
  await broker.close()
})

test('a client whose certificate has no name by the rules is disconnected', async () => {
  const broker = await open('RULE:^CN=bob$/bob/')
  const client = await RawClient.connect(broker.port, '127.0.0.1', { ca, cert: alice, key: alice })
  await client.closed
  await broker.close()
})

test('a client changes the certificate of a listener, but not to one that cannot be used', async () => {
  const folder = await temporaryFolder()
  const place = join(folder, 'server.pem')
  await copyFile(certificatePath('server.pem'), place)
  const config = { listeners: 'SSL://127.0.0.1:0', 'ssl.keystore.location': place }
  const broker = await createBroker({ host: '127.0.0.1', dataDir: join(folder, 'data'), config })
  const client = await RawClient.connect(broker.port, '127.0.0.1', { ca })
  const use = async (path: string) => {
    const configs = [{ name: 'listener.name.ssl.ssl.keystore.location', configOperation: 0, value: path }]
    const resources = [{ resourceType: 4, resourceName: '1', configs }]
    const { responses } = await client.request(IncrementalAlterConfigs, 1, { resources, validateOnly: false })
    return responses[0]!
  }
  const serial = async () => {
    const socket = connect({ port: broker.port, host: '127.0.0.1', ca })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerCertificate()
    socket.destroy()
    return serialNumber
  }
  const first = await serial()
  expect(await use(join(folder, 'none.pem'))).toMatchObject({
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: expect.stringContaining('the file does not exist'),
  })
  expect((await use(certificatePath('alice.pem'))).errorMessage).toContain('a different subject')
  expect(await serial()).toBe(first)
  await copyFile(certificatePath('next-server.pem'), place)
  expect((await use(place)).errorCode).toBe(ErrorCode.NONE)
  expect(await serial()).not.toBe(first)
  client.close()
  await broker.close()
})
