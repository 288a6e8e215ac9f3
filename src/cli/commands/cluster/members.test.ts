import { expect, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { createCluster } from '../../../index.ts'

test('cluster members shows a stopped broker as the asked one sees it', { tags: 'system' }, async () => {
  await using cluster = await createCluster()
  const members = (...words: string[]) =>
    runCommand(['cluster', 'members', '-b', cluster.brokers.join(), ...words])
  await cluster.stop(3)
  await expect
    .poll(async () => (await members('--seen-by', '2')).lines.join('\n'))
    .toMatch(/^SEEN BY +2\n.*1 +alive +partner.*2 +alive +self.*3 +left +down/s)
  expect((await members('--seen-by', '9')).code).toBe(1)
})
