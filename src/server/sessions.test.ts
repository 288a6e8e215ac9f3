import { expect, test } from 'vitest'
import { loadConfig } from '../broker/settings/load.ts'
import { Metadata } from '../cluster/metadata/metadata.ts'
import { sessionsOf } from './sessions.ts'

/** Returns the sessions of a broker whose clients log in with certificates. */
function sessionsWith(secret: string | undefined) {
  const overrides = { listeners: 'SSL://:9092', 'ssl.client.auth': 'required' }
  const config = loadConfig({
    overrides: { ...overrides, ...(secret && { 'loggerhead.cluster.secret': secret }) },
  })
  const context = {
    config,
    settings: config,
    clock: { wall: () => 0 },
    cluster: { metadata: new Metadata() },
  }
  return sessionsOf('bus', { context } as never)
}

test("the cluster's secret signs the ticket of a user without a password", async () => {
  const ada = { user: 'ada', host: '10.0.0.1' }
  const [secret, other] = ['a'.repeat(32), 'b'.repeat(32)]
  const ticket = await sessionsWith(secret).issueTicket(ada, 'orders', 1_000)
  const redeem = (key?: string) => sessionsWith(key).redeemTicket(ticket, 'orders', '10.0.0.2')
  expect(await redeem(secret)).toEqual({ user: 'ada', host: '10.0.0.2' })
  await expect(sessionsWith(secret).redeemTicket(ticket, 'other', ada.host)).rejects.toThrow('status 401')
  for (const key of [other, undefined]) await expect(redeem(key)).rejects.toThrow('status 401')
  await expect(sessionsWith(undefined).issueTicket(ada, 'orders', 1_000)).rejects.toThrow('status 403')
})
