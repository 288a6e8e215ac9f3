/** @module-tag system */
import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'

test('a plain broker creates an access key, shows its secret once, and deletes it', async () => {
  const { broker } = await startLiveBroker()
  const run = (line: string) => runCommand(['s3', 'key', ...line.split(' '), '-b', broker.address])
  const { lines } = await run('create --owner ann')
  expect(lines.join('\n')).toMatch(/^AWS_ACCESS_KEY_ID=LH\w{18}\nAWS_SECRET_ACCESS_KEY=\w{40}$/)
  const accessKeyId = lines[0]!.split('=')[1]
  const listed = JSON.parse((await run('list --json')).lines[0]!)
  expect(listed).toEqual([{ accessKeyId, user: 'ann', createdAt: expect.any(Number) }])
  expect((await run(`delete ${accessKeyId}`)).code).toBe(0)
  expect(await run(`delete ${accessKeyId}`)).toMatchObject({
    code: 1,
    notes: [expect.stringContaining('the access key does not exist')],
  })
})
