import { once } from 'node:events'
import { connect } from 'node:net'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startLiveBroker } from '../../test/support/fixtures/live-broker.ts'
import type { BrokerOptions } from '../index.ts'

/**
 * Valid and invalid options, which test the types of the settings. The comment above each invalid option
 * tells the compiler to expect an error. If there is no error in the option, the compilation fails.
 */
const options: BrokerOptions[] = [
  {
    config: { 'num.partitions': 3, 'log.cleanup.policy': ['compact', 'delete'], 'compression.type': 'zstd' },
  },
  {
    config: { 'num.partitions': '3', 'auto.create.topics.enable': 'false', 'log.cleanup.policy': 'compact' },
  },
  { config: { 'log.flush.interval.messages': 9_223_372_036_854_775_807n, 'delete.topic.enable': undefined } },
  // @ts-expect-error: not a number
  { config: { 'num.partitions': 'three' } },
  // @ts-expect-error: not a codec
  { config: { 'compression.type': 'brotli' } },
  // @ts-expect-error: not a policy
  { config: { 'log.cleanup.policy': ['shrink'] } },
  // @ts-expect-error: an unknown setting
  { config: { 'num.partition': 3 } },
  { extraConfig: { 'my.own.setting': 3 } },
  { topics: [{ name: 't', config: { 'retention.ms': -1, 'cleanup.policy': ['compact'] } }] },
  // @ts-expect-error: a setting of the broker, not of a topic
  { topics: [{ name: 't', config: { 'log.retention.ms': 1 } }] },
]

test('accepts settings as values or as text', async () => {
  const { broker } = await startLiveBroker({ ...options[0], topics: ['t'] })
  expect(broker.topic('t')!.partitions).toHaveLength(3)
  const text = await startLiveBroker({ ...options[1], topics: ['t'] })
  expect(text.broker.topic('t')!.partitions).toHaveLength(3)
  await startLiveBroker(options[2])
})

test('accepts unknown settings in extraConfig', async () => {
  await startLiveBroker(options[7])
})

test('refuses an invalid value, and names its setting', async () => {
  await expect(startLiveBroker({ config: { 'num.partitions': 0 } })).rejects.toThrow(
    'num.partitions=0 (createBroker): must be a whole number from 1',
  )
})

test('refuses an unknown level of the log', async () => {
  await expect(startLiveBroker({ logLevel: 'verbose' as never })).rejects.toThrow('logLevel is "verbose"')
})

test('adds nothing to a standard output that holds 8 MiB of unread log', async () => {
  const pipe = new PassThrough()
  const stdout = vi.spyOn(process, 'stdout', 'get').mockReturnValue(pipe as never)
  onTestFinished(() => stdout.mockRestore())
  const bytesAddedByWarning = async () => {
    const before = pipe.writableLength
    const { broker } = await startLiveBroker({ logLevel: 'warn' })
    await once(connect(broker.port, '127.0.0.1').end('GET / HTTP/1.1\r\n\r\n').resume(), 'close')
    return pipe.writableLength - before
  }
  pipe.write(Buffer.alloc(7 << 20))
  expect(await bytesAddedByWarning()).toBeGreaterThan(0)
  pipe.write(Buffer.alloc(1 << 20))
  expect(await bytesAddedByWarning()).toBe(0)
})
