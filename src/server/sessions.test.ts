import { expect, test } from 'vitest'
import { signedLoginsOn } from '../../test/support/fakes/signed-logins.ts'
import { usersOf } from '../../test/support/fakes/users.ts'
import { MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { loadConfig } from '../settings/load.ts'
import { sessionsOf } from './sessions.ts'

/** Returns the sessions of a broker whose clients log in with certificates. */
function sessionsWith(metadata: MetadataImage, nodeId: number) {
  const overrides = { listeners: 'SSL://:9092', 'ssl.client.auth': 'required' }
  const config = loadConfig({ overrides })
  const context = {
    config,
    settings: config,
    signedLogins: signedLoginsOn(metadata.logins, { wall: () => 0 }, nodeId),
    users: usersOf(config, metadata),
  }
  return sessionsOf('bus', { context } as never)
}

test('the ticket of a user without a password counts for its subject, on the brokers of its cluster', async () => {
  const metadata = new MetadataImage()
  const ticket = await sessionsWith(metadata, 1).issueTicket(
    { user: 'ada', host: '10.0.0.1' },
    'orders',
    1_000,
  )
  const redeem = (known: MetadataImage, subject: string) =>
    sessionsWith(known, 2).redeemTicket(ticket, subject, '10.0.0.2')
  expect(await redeem(metadata, 'orders')).toMatchObject({ user: 'ada', host: '10.0.0.2' })
  await expect(redeem(metadata, 'other')).rejects.toThrow('status 401')
  await expect(redeem(new MetadataImage(), 'orders')).rejects.toThrow('status 401')
})
