import { expect, test } from 'vitest'
import { unreadableText } from '../base/file-permission.ts'
import { KafkaError } from '../protocol/errors.ts'
import { cliFailureOf, kafkaText } from './failure.ts'

test('names the usual cause only when the broker names no reason', () => {
  const reason = 'record 3 of the batch is malformed'
  expect(kafkaText(new KafkaError('INVALID_RECORD', reason))).toBe(`${reason} (INVALID_RECORD)`)
  expect(kafkaText(new KafkaError('INVALID_RECORD'))).toMatch(
    /^INVALID_RECORD: a compacted topic requires a key/,
  )
})

test('always names a command that shows more', () => {
  const error = new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', 'There is no topic x.')
  expect(kafkaText(error)).toBe(
    'There is no topic x (UNKNOWN_TOPIC_OR_PARTITION): loggerhead topic list shows the existing topics',
  )
})

test.each([
  ['open', '/a/file/meta.properties', '/a/file'],
  ['scandir', '/a/file', '/a/file'],
])('names the file that should be a folder after a failed %s', (syscall, path, file) => {
  const error = Object.assign(new Error(), { code: 'ENOTDIR', syscall, path })
  expect(cliFailureOf(error).lines).toEqual([`${file} is not a directory: choose another path`])
})

test.skipIf(!process.getuid)('names the user id and a remedy if a permission is missing', () => {
  const error = Object.assign(new Error(), { code: 'EACCES', syscall: 'open', path: '/data/.lock' })
  const advice = `user ID ${process.getuid!()}. Grant that user access (chown -R ${process.getuid!()} PATH`
  expect(cliFailureOf(error).lines).toEqual([expect.stringMatching(/^permission denied for .data..lock: /)])
  expect(cliFailureOf(error).lines[0]).toContain(advice)
  expect(unreadableText(error)).toContain(advice)
})
