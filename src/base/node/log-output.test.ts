import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { logToFile, logToStream } from './log-output.ts'

test.skipIf(!fs.existsSync('/dev/full'))('a full disk loses log lines, but does not stop the broker', () => {
  const descriptor = fs.openSync('/dev/full', 'w')
  onTestFinished(() => fs.closeSync(descriptor))
  const log = logToFile(descriptor)
  expect(() => log('one\n')).not.toThrow()
})

test('writes complete lines in order, and reports how many are missing', () => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'loggerhead-log-'))
  const path = join(folder, 'log')
  const open = () => fs.openSync(path, 'a')
  const descriptor = open()
  onTestFinished(() => fs.rmSync(folder, { recursive: true }))
  const log = logToFile(descriptor)
  log('one\n')
  fs.closeSync(descriptor)
  log('lost\n')
  expect(open()).toBe(descriptor) // the new file gets the descriptor of the closed one
  log('two\n')
  fs.closeSync(descriptor)
  const [one, missing, two] = fs.readFileSync(path, 'utf8').trimEnd().split('\n')
  expect([one, two]).toEqual(['one', 'two'])
  expect(JSON.parse(missing!)).toMatchObject({ event: 'log-lines-lost', count: 1 })
})

test('keeps at most 8 MiB for a pipe that nobody reads, and reports the rest once it is read', async () => {
  const pipe = new PassThrough({ encoding: 'utf8' })
  const log = logToStream(pipe)
  for (let count = 0; count < 80_000; count++) log(`${'x'.repeat(1_023)}\n`)
  expect(pipe.writableLength).toBe(8 << 20)
  const chunks = pipe.toArray()
  await expect.poll(() => pipe.writableLength).toBe(0)
  log('last\n')
  pipe.end()
  const [last, missing, ...kept] = (await chunks).join('').trimEnd().split('\n').reverse()
  expect(last).toBe('last')
  expect(JSON.parse(missing!)).toMatchObject({ event: 'log-lines-lost', count: 80_000 - kept.length })
})
