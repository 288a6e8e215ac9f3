/** Attacks through the browser of a user. Chromium resolves all names under `.example` to this machine. */
import { once } from 'node:events'
import { createServer, type RequestListener, request, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { newCertificate } from '../../src/base/node/authority.ts'
import { passwordOf } from '../support/fixtures/console-users.ts'
import { builtPackage } from './browser.ts'
import { type Site, test } from './fixture.ts'

async function listen(
  site: Site,
  server: Pick<Server, 'listen' | 'close' | 'closeAllConnections' | 'address'>,
) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  site.own({ close: async () => server.close().closeAllConnections() })
  return (server.address() as AddressInfo).port
}

/** Opens a page of another server under a name. */
async function otherSite(site: Site, name: string, html = ''): Promise<Page> {
  const server = createServer((_, response) => response.setHeader('content-type', 'text/html').end(html))
  return site.visit(`http://${name}:${await listen(site, server)}/`)
}

const menuOf = (page: Page) => page.getByRole('navigation', { name: 'Pages' })

// Browsers send `Sec-Fetch-Site` only to an address that they trust. To a name, they send only `Origin`.
test.for([
  ['another site', 'evil.example', '127.0.0.1'],
  ['another port of this machine', '127.0.0.1', '127.0.0.1'],
  ['another site, to a broker without TLS,', 'evil.example', 'broker.example'],
])('%s can neither read, change nor frame anything', async ([, attacker, name], { site }) => {
  const broker = await site.broker({
    topics: ['orders'],
    config: { 'loggerhead.http.allowed.hosts': 'broker.example' },
  })
  const url = `http://${name}:${new URL(broker.consoleUrl).port}`
  const page = await otherSite(site, attacker!)
  const session = JSON.stringify(`${url}/api/v1/session`)
  const create = (options: string) =>
    `fetch('${url}/api/v1/topics', { method: 'POST', body: '{"name":"planted"}', ${options} })`
  const attempts = [
    `fetch(${session})`,
    `fetch(${session}, { mode: 'no-cors' })`,
    create(`mode: 'no-cors'`),
    create(`headers: { 'content-type': 'application/json' }`),
  ]
  for (const attempt of attempts) await expect(page.evaluate(attempt)).rejects.toThrow('Failed to fetch')
  expect(broker.topic('planted')).toBeUndefined()

  await page.evaluate(`new Promise(onload =>
    document.body.append(Object.assign(document.createElement('iframe'), { src: '${url}/', onload })))`)
  expect(await page.frames()[1]!.title()).not.toContain('Loggerhead')
  site.takeProblems()
})

test('a link on another site opens the page, but nothing of the API', async ({ site }) => {
  const { consoleUrl } = await site.broker()
  const links = `<a href="${consoleUrl}/api/v1/session">API</a> <a href="${consoleUrl}/#/topics">Console</a>`
  const page = await otherSite(site, 'wiki.example', links)
  await page.getByRole('link', { name: 'API' }).click()
  await page.getByText('cross-site requests are rejected').waitFor()
  await page.goBack()
  await page.getByRole('link', { name: 'Console' }).click()
  await menuOf(page).waitFor()
  site.takeProblems()
})

test('a site whose name has come to mean the broker gets nothing but health', async ({ site }) => {
  const config = { 'loggerhead.http.host': '0.0.0.0', listeners: 'PLAINTEXT://:0' }
  const { port } = new URL((await site.broker({ config })).consoleUrl)
  // The attacker's script has this origin, as if it had been loaded before the address changed.
  const page = await site.visit(`http://evil.example:${port}/health/live`)
  const statuses = `Promise.all(['/', '/api/v1/session', '/metrics', '/health/live'].map(async to => (await fetch(to)).status))`
  expect(await page.evaluate(statuses)).toEqual([403, 403, 403, 200])
})

test('if data ever reached the page as markup, the policy would still run no script and send nothing away', async ({
  site,
}) => {
  const page = await site.open(await site.broker())
  await menuOf(page).waitFor()
  await expect(page.evaluate(`document.body.innerHTML = '<img src=x onerror=alert(1)>'`)).rejects.toThrow(
    'TrustedHTML',
  )
  await expect(page.evaluate(`document.createElement('script').text = 'alert(1)'`)).rejects.toThrow(
    'TrustedScript',
  )
  const blocked = await page.evaluate(`new Promise(resolve => {
    const directives = new Set()
    addEventListener('securitypolicyviolation', ({ effectiveDirective }) => {
      if (/^(script|img|connect)-/.test(effectiveDirective) && directives.add(effectiveDirective).size === 3)
        resolve([...directives].sort())
    })
    document.body.appendChild(Object.assign(document.createElement('a'), { href: 'javascript:alert(1)' })).click()
    new Image().src = 'http://evil.example/'
    fetch('http://evil.example/').catch(() => {})
  })`)
  expect(blocked).toEqual(['connect-src', 'img-src', 'script-src-elem'])
  expect(site.takeProblems().filter(problem => problem.includes('dialog'))).toEqual([])
})

test('the page works under a name without TLS, and through a proxy with TLS and a path', async ({ site }) => {
  const broker = await site.broker({ users: { ann: [] } })
  const { hostname, port, host } = new URL(broker.consoleUrl)
  // Like nginx by default, it sends the broker's own address as the host.
  const forward: RequestListener = ({ url = '', method, headers }, response) => {
    if (!url.startsWith('/tools/kafka/')) return void response.writeHead(404).end()
    const options = {
      hostname,
      port,
      method,
      path: url.slice('/tools/kafka'.length),
      headers: { ...headers, host },
    }
    const upstream = request(options, answer =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    )
    response.req.pipe(upstream.on('error', () => response.destroy()))
  }
  const { key, certificate: cert } = await newCertificate(['proxy.example'])
  const proxy = await listen(site, createTlsServer({ key, cert }, forward))
  for (const url of [`https://proxy.example:${proxy}/tools/kafka/`, `http://broker.example:${port}/`]) {
    const page = await site.visit(url, { ignoreHTTPSErrors: true })
    await page.getByLabel('User').fill('ann')
    expect(await page.getByText('This connection does not use TLS').count()).toBe(
      url.startsWith('https') ? 0 : 1,
    )
    await page.getByLabel('Password').fill(passwordOf('ann'))
    const live = page.waitForResponse(`${url}api/v1/live`)
    await page.keyboard.press('Enter')
    expect((await live).status()).toBe(200)
    await page.getByRole('heading', { name: 'Overview' }).waitFor()
  }
})

test('the page asks for no password without TLS if the listeners all have it', async ({ site }) => {
  const { createBroker } = await builtPackage()
  await using broker = await createBroker({ console: true, tls: true, users: { ann: 'secret' } })
  const { port } = new URL(broker.consoleUrl)
  const remote = await site.visit(`http://broker.example:${port}/`)
  await remote.getByText('only over TLS').waitFor()
  expect(await remote.getByLabel('Password').count()).toBe(0)
  await (await site.visit(`http://localhost:${port}/`)).getByLabel('Password').waitFor()
})
