import { delimiter, normalize } from 'node:path'
import { expect, test } from 'vitest'
import { ownCommand, withOwnCommand } from './own-command.ts'

test.each([
  [
    'by npx or an npm script',
    { npm_config_user_agent: 'npm/11' },
    '/app/node_modules/.bin/loggerhead',
    'npx loggerhead',
  ],
  ['from a global installation', {}, '/usr/local/bin/loggerhead', 'loggerhead'],
  ['by a path', {}, '/app/node_modules/.bin/loggerhead', 'node node_modules/.bin/loggerhead'],
  ['by a path in a clone', {}, '/app/bin/loggerhead.js', 'node bin/loggerhead.js'],
])('suggests how to run commands when this one was started %s', (_, env, program, command) => {
  const start = {
    argv: ['/usr/bin/node', program],
    env: { PATH: ['/usr/local/bin', '/usr/bin'].join(delimiter), ...env },
  }
  expect(ownCommand({ ...start, folder: '/app' })).toBe(normalize(command))
})

test('replaces commands in a text, but not names', () => {
  const text =
    'loggerhead: `loggerhead import /data` takes it over; see loggerhead --help and /var/lib/loggerhead too'
  expect(withOwnCommand(text, 'npx loggerhead')).toBe(
    'loggerhead: `npx loggerhead import /data` takes it over; see npx loggerhead --help and /var/lib/loggerhead too',
  )
})
