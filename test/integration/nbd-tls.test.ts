/** @module-tag system */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import type { Address, Connection, ConnectionEvents, Network } from '../../src/base/network.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { brokerConfigOf } from '../../src/embedded/broker-options.ts'
import { startServedBroker } from '../../src/server/served-broker.ts'
import { NbdClient, NbdOption } from '../support/clients/nbd-client.ts'
import { certificateText } from '../support/fixtures/certificates.ts'
import { AUTHORIZER } from '../support/fixtures/console-users.ts'
import { createVolume } from '../support/fixtures/export-fixture.ts'
import { outcomeOf } from '../support/fixtures/nbd-fixture.ts'

const [server, ca] = [certificateText('server.pem'), certificateText('authority.pem')]

/** Returns a client, and the function that changes its connection to TLS. */
async function dial(address: Address) {
  let socket: Socket = connect(address)
  let events: ConnectionEvents
  const connection = { send: ([bytes]: Buffer[]) => socket.write(bytes!), destroy: () => socket.destroy() }
  const listen = () => socket.on('data', events.data).on('close', () => events.close())
  const open: Network['connect'] = async (_, begin) => {
    events = begin(connection as unknown as Connection)
    listen()
    return connection as unknown as Connection
  }
  const client = await NbdClient.connect({ connect: open }, address)
  onTestFinished(() => client.destroy())
  const secure = async (pem?: string) => {
    await client.option(NbdOption.STARTTLS)
    socket = connectTls({ socket, ca, servername: 'localhost', ...(pem && { key: pem, cert: pem }) })
    await once(listen(), 'secureConnect')
  }
  return { client, secure }
}

test("nbds:// demands STARTTLS, and the access rules then apply to the certificate's user until it is revoked", async () => {
  const extraConfig = {
    ...AUTHORIZER,
    'super.users': 'User:ALICE',
    'loggerhead.volumes.listeners': 'nbds://127.0.0.1:0',
    'ssl.keystore.key': server,
    'ssl.keystore.certificate.chain': server,
    'ssl.truststore.certificates': ca,
    'ssl.principal.mapping.rules': 'RULE:^.*CN=(.*)$/$1/U',
    'listener.name.volumes.ssl.client.auth': 'requested',
  }
  const config = brokerConfigOf({ host: '127.0.0.1', extraConfig })
  const served = await startServedBroker({
    ...nodeWorld(),
    disk: new MemoryDisk(),
    config,
    logger: silentLogger,
  })
  onTestFinished(() => served.close())
  await createVolume(served, 'db')
  const address = served.ports.volumes![0]!
  const [alice, nobody, old] = [await dial(address), await dial(address), await dial(address)]

  for (const option of [NbdOption.LIST, NbdOption.GO, NbdOption.STRUCTURED_REPLY, 99])
    expect(await outcomeOf(alice.client.option(option))).toMatch(/^ERR_TLS_REQD/)
  old.client.sendOption(NbdOption.EXPORT_NAME, Buffer.from('db'))
  expect(await outcomeOf(old.client.receive(1))).toBe('CLOSED')

  await nobody.secure()
  expect(await outcomeOf(nobody.client.go('db'))).toMatch(
    /^ERR_POLICY the user ANONYMOUS needs the permission READ/,
  )
  await alice.secure(certificateText('alice.pem'))
  expect(await outcomeOf(alice.client.option(NbdOption.STARTTLS))).toMatch(/^ERR_INVALID/)
  await alice.client.go('db/a')
  await alice.client.write(5, Buffer.from('secret'))
  expect(String(await alice.client.read(5, 6))).toBe('secret')

  const changes = [{ type: 'revocations', user: 'ALICE', value: 1 } as const]
  await served.broker.context.cluster.admin.changeAccess(() => ({ changes, result: undefined }))
  expect(await outcomeOf(alice.client.read(5, 6))).toMatch(/^EPERM/)
  await alice.client.closed
  const again = await dial(address)
  await again.secure(certificateText('alice.pem'))
  await again.client.go('db/a')
  await again.client.write(5, Buffer.from('S'))
  expect(String(await again.client.read(5, 6))).toBe('Secret')
})
