/** Gives every service something to steal and to destroy. */
import { expect } from 'vitest'
import { commitOffsets } from '../../src/client/group-offsets.ts'
import { NbdClient } from '../support/clients/nbd-client.ts'
import { NfsClient } from '../support/clients/nfs-client.ts'
import { passwordOf } from '../support/fixtures/console-users.ts'
import type { Identity, Target } from './target.ts'

/** The name of one resource of each kind, at which all requests aim. */
export const NAME = 'target'
/** Their contents, and the name of a second resource for the lists. No request contains it. */
export const SECRET = 'topsecret'
/** The only caller in the address lists. S3 is open to it while the broker has no security settings. */
export const OPERATOR: Identity = { host: '127.0.0.99' }

/** Fills a broker without security settings. Returns the NFS handle of a directory. */
export async function fill(target: Target): Promise<Buffer> {
  const operator = target.as(OPERATOR)
  const send = async (port: string, line: string, body?: unknown) => {
    const { status, text } = await operator.fetch(port, line, body)
    expect(status, `${line}: ${text}`).toBeLessThan(300)
  }
  const rules = [{ range: OPERATOR.host }]
  for (const name of [NAME, SECRET]) {
    await send('events', `POST /events/v1/topics/${name}`, SECRET)
    await send('kv', 'POST /v3/kv/put', { key: btoa(name), value: btoa(SECRET) })
    await send('schemas', `POST /subjects/${name}/versions`, {
      schema: JSON.stringify({ type: 'fixed', name: SECRET, size: 1 }),
    })
    await send('s3', `PUT /${name}`)
    await send('s3', `PUT /${NAME}/${name}`, SECRET)
    await send('http', `PUT /volumes/${name}`, { size: 1 << 20, rules })
    await send('http', `PUT /files/${name}`, { rules })
  }
  for (const name of ['admin', 'nobody', 'alice'])
    await send('kv', 'POST /v3/auth/user/add', { name, password: passwordOf(name) })
  // No caller knows her password, but a certificate has her name.
  await send('kv', 'POST /v3/auth/user/grant', { user: 'alice', role: 'root' })
  const client = await target.served.broker.clientFor({ user: 'admin', ...OPERATOR }, { clientId: 'test' })
  for (const group of [NAME, SECRET])
    await commitOffsets(client, group, [{ topic: SECRET, partition: 0, offset: 1 }])
  await client.close()
  const disk = await NbdClient.open(operator.network, operator.addressOf('volumes'), `${NAME}/holder`)
  await disk.write(0, Buffer.from(SECRET))
  await disk.disconnect()
  const nfs = await NfsClient.connect(operator.network, operator.addressOf('files'))
  const root = await nfs.mount(`/${NAME}`)
  await nfs.create(root, SECRET)
  nfs.close()
  return root
}
