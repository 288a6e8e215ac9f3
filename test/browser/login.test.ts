import { generateKeyPairSync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { SignJWT } from 'jose'
import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { setPassword } from '../../src/client/admin/users.ts'
import { passwordOf } from '../support/fixtures/console-users.ts'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'

async function logIn(page: Page, user: string, password: string): Promise<void> {
  await page.getByLabel('User').fill(user)
  await page.getByLabel('Password').fill(password)
  await page.keyboard.press('Enter')
}

const userShown = (page: Page, user: string) => page.getByRole('complementary').getByText(user).waitFor()

test('a user logs in and out, and the browser keeps no cookie and no password', async ({ site }) => {
  const broker = await site.broker({ users: { ann: [] } })
  const page = await site.open(broker)
  await logIn(page, 'ann', 'guess')
  await page.getByRole('alert').getByText('invalid user name or password').waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)

  await logIn(page, 'ann', passwordOf('ann'))
  await userShown(page, 'ann')
  expect(await page.context().cookies()).toEqual([])
  const stored = () => page.evaluate('[Object.keys(sessionStorage), Object.keys(localStorage)]')
  expect(await stored()).toEqual([['token'], []])

  await page.getByRole('button', { name: 'Log out' }).click()
  await page.getByRole('button', { name: 'Log in' }).waitFor()
  expect(await stored()).toEqual([[], []])
})

test('a new password ends the session of an open tab, and the next login returns to its view', async ({
  site,
}) => {
  const broker = await site.broker({ users: { ann: [] } })
  const page = await site.open(broker, 'somewhere?name=orders', { user: 'ann' })
  await userShown(page, 'ann')
  const admin = site.client(broker)
  await setPassword(admin, 'ann', 'new', admin.random)
  await page.getByText('Your session has expired').waitFor()
  await logIn(page, 'ann', 'new')
  await userShown(page, 'ann')
  expect(page.url()).toMatch(/#\/somewhere\?name=orders$/)
})

test('a user pastes an OAuth token, if the listeners take such tokens', async ({ site }) => {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const keys = join(await temporaryFolder(), 'keys.json')
  writeFileSync(keys, JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'a' }] }))
  const config = {
    listeners: 'SASL_PLAINTEXT://localhost:0',
    'sasl.enabled.mechanisms': 'OAUTHBEARER',
    'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(keys).href,
    'sasl.oauthbearer.expected.audience': 'kafka',
    'sasl.oauthbearer.expected.issuer': 'me',
  }
  const page = await site.open(await site.broker({ config }))
  const pasteFor = async (aud: string) => {
    const claims = new SignJWT({ sub: 'olga', iss: 'me', aud }).setIssuedAt().setExpirationTime('1h')
    await page
      .getByLabel('Token')
      .fill(await claims.setProtectedHeader({ alg: 'ES256', kid: 'a' }).sign(privateKey))
    await page.keyboard.press('Enter')
  }
  await pasteFor('another service')
  await page.getByRole('alert').waitFor()
  expect(await page.getByLabel('Password').count()).toBe(0)
  await pasteFor('kafka')
  await userShown(page, 'olga')
})
