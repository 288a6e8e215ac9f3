import { expect } from 'vitest'
import { runCommand } from '../support/clients/command-line.ts'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'

test('a user sees volumes and file systems, with their address lists and commands', async ({ site }) => {
  const extraConfig = {
    'loggerhead.volumes.listeners': 'nbd://localhost:0',
    'loggerhead.files.listeners': 'nfs://localhost:0',
  }
  const broker = await site.broker({ extraConfig })
  for (const line of [
    'volume create db --size 20G --allow 10.0.0.0/24:ro',
    'volume snapshot db monday',
    'files create uploads --quota 5G',
  ])
    expect((await runCommand([...line.split(' '), '--http-url', broker.consoleUrl])).code).toBe(0)
  const page = await site.open(broker, 'volumes')
  for (const [menu, name, texts] of [
    ['Volumes', 'db', ['10.0.0.0/24 (read-only)', 'monday', 'nbd-client -N db/']],
    ['File systems', 'uploads', ['127.0.0.0/8', 'nolock localhost:/uploads']],
  ] as const) {
    for (const link of [menu, name]) await page.getByRole('link', { name: link, exact: true }).click()
    for (const text of texts) await page.getByText(text).waitFor()
    await expectAccessible(page)
    await expectFitsPhone(page)
  }
})
