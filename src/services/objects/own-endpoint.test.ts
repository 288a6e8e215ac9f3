import { expect, test } from 'vitest'
import { loggedLines } from '../../../test/support/fakes/logged-lines.ts'
import { playS3 } from '../../../test/support/fixtures/s3-fixture.ts'

test.each([
  ['http://broker-1:9000', true],
  ['http://broker-1:9001', false],
  ['http://elsewhere:9000', false],
])('with the endpoint %s for tiered storage, the broker warns: %s', (endpoint, warns) => {
  const { lines, logger } = loggedLines()
  return playS3(
    async (s3, { cluster }) => {
      await s3('GET /')
      await cluster.pause(100)
      expect(lines.some(line => line.startsWith('warn remote-is-local'))).toBe(warns)
    },
    { logger, settings: { 'loggerhead.remote.endpoint': endpoint } },
  )
})
