import { expect, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { startLiveBroker } from '../../../../test/support/fixtures/live-broker.ts'

const HOUR_MS = 3_600_000

test('a token lets a program log in, can be renewed, and ends when it is expired', async () => {
  const { broker } = await startLiveBroker({
    config: {
      'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
      'sasl.jaas.config': 'PlainLoginModule required user_ann="secret" user_cron="secret";',
      'delegation.token.secret.key': 'a long random text',
      'connection.failed.authentication.delay.ms': 0,
    },
  })
  const env = { LOGGERHEAD_BROKERS: broker.address, LOGGERHEAD_PASSWORD: 'secret' }
  const as = (user: string, line: string) => {
    const [verb, ...rest] = line.split(' ')
    return runCommand(['user', 'token', verb!, '--user', user, '-X', 'sasl.mechanism=PLAIN', ...rest], {
      env,
    })
  }
  const json = async (user: string, line: string) => JSON.parse((await as(user, line)).lines[0]!)
  const { hmac, ...token } = await json('ann', 'create --json --renewer cron --max-lifetime 2d')
  expect(token).toMatchObject({ owner: 'User:ann', renewers: ['User:cron'] })
  expect(token.maxTimestamp - token.expiryTimestamp).toBe(24 * HOUR_MS)
  expect(await json('ann', 'list --json')).toEqual([token])

  const jaas = `ScramLoginModule required username="${token.tokenId}" password="${hmac}" tokenauth="true";`
  const login = ['-X', 'security.protocol=SASL_PLAINTEXT', '-X', 'sasl.mechanism=SCRAM-SHA-256']
  const use = () =>
    runCommand(['topic', 'list', '-b', broker.address, ...login, '-X', `sasl.jaas.config=${jaas}`])
  expect(await use()).toMatchObject({ code: 0 })

  const [renewed] = await json('cron', `renew --json --for 1h -- ${token.tokenId}`)
  expect((token.expiryTimestamp - renewed.expiryTimestamp) / HOUR_MS).toBeCloseTo(23, 0)
  expect((await as('ann', `expire -- ${token.tokenId}`)).code).toBe(0)
  expect((await use()).code).toBe(1)
  expect((await as('ann', `renew -- ${token.tokenId}`)).notes).toEqual([
    expect.stringMatching(/^there is no token/),
  ])
  expect(await as('ann', 'create --max-lifetime 7')).toMatchObject({ code: 2 })
})
