import { readFileSync } from 'node:fs'
import { S3 } from '@aws-sdk/client-s3'
import { expect } from 'vitest'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

test('a user browses a bucket page by page, reads about an object, and downloads it', async ({ site }) => {
  const broker = await site.broker({ buckets: ['uploads'] })
  const s3 = new S3(broker.s3)
  const keys = [...HOSTILE_TEXTS, ...Array.from({ length: 51 }, (_, index) => `orders/${100 + index}.txt`)]
  for (const Key of keys)
    await s3.putObject({ Bucket: 'uploads', Key, Body: Key, Metadata: { shop: 'Leith' } })
  const page = await site.open(broker, 'buckets')
  const link = (name: string) => page.getByRole('link', { name, exact: true })
  await link('uploads').click()
  await link(HOSTILE_TEXTS[0]).waitFor()
  await expectFitsPhone(page)
  await link('orders/').click()
  await link('Next page').click()
  await link('150.txt').click()
  await page.getByText('Leith').waitFor()
  await expectAccessible(page)
  const saving = page.waitForEvent('download')
  await page.getByRole('button', { name: 'Download' }).click()
  expect(readFileSync(await (await saving).path(), 'utf8')).toBe('orders/150.txt')
})
