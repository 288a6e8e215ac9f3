/**
 * Runs every program of `examples/` as a reader does, and checks what it prints. `package.test.ts` checks
 * their types. `compat-tests/examples` runs the projects in `examples/projects/`.
 *
 * @module-tag system
 */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import { listFiles, root } from '../support/harness/source-files.ts'

const lines = (...all: string[]) => `${all.join('\n')}\n`

const outputs: Record<string, string | RegExp> = {
  'embedded-store.ts': lines(
    'Lima at 9:00: 19 °C',
    'Oslo at 6:00: -2 °C',
    'Oslo at 12:00: 3.5 °C',
    'Oslo at 18:00: 1 °C',
  ),
  'leader-failover.ts': new RegExp(
    lines(
      '^killed broker (\\d), the leader',
      'broker (?!\\1)\\d leads now',
      'broker \\1 is back, and has caught up',
      'offset 0: five apples',
      'offset 1: two pears',
    ).concat('$'),
  ),
  'mail-queue.ts': lines(
    'ada@example.com: sent at attempt 1',
    'bob@example.com: attempt 1 failed: the mailbox is busy',
    'bob@example.com: attempt 2 failed: the mailbox is busy',
    'bob@example.com: sent at attempt 3',
    'eve@example.com: attempt 1 failed: no such mailbox',
    'eve@example.com: attempt 2 failed: no such mailbox',
    'eve@example.com: attempt 3 failed: no such mailbox',
    'eve@example.com: given up: Offset delivery count exceeded the threshold.',
    'nobody: given up: Offset rejected by client.',
  ),
  'orders.test.ts': /Tests +3 passed \(3\)/,
  'produce-and-consume.ts': lines(
    'offset 0: en = hello',
    'offset 1: fr = bonjour',
    'offset 2: sw = jambo',
    'the group has committed offset 3, and its lag is 0',
  ),
  'registry-webhook.ts': lines(
    'services/orders/blue has come, at http://10.0.0.1:8080',
    'services/orders/green has come, at http://10.0.0.2:8080',
    'services/orders/blue has gone',
  ),
  'schema-evolution.ts': lines(
    'Confluent_Schema_Registry - the schema is incompatible with version 1 of orders-value (BACKWARD): add a default to the field `count` of `shop.Order`, because old data lacks this field (READER_FIELD_MISSING_DEFAULT_VALUE at /fields/1)',
    'plain JSON is refused with INVALID_RECORD',
    "{ item: 'tea' }",
    "{ item: 'milk', count: 2 }",
  ),
  'transaction.ts': lines(
    'aborted the sale of a piano: the card was declined',
    'invoices: 4 euros for tea',
    'orders: tea',
  ),
  'watch-and-lease.ts': lines(
    'services/orders/blue is at http://10.0.0.1:8080',
    'services/orders/green is at http://10.0.0.2:8080',
    'services/orders/blue is gone',
    'send requests to http://10.0.0.2:8080',
  ),
}

const examples = listFiles('examples')
  .filter(path => /^examples\/[^/]+\.ts$/.test(path))
  .map(path => basename(path))

function runExample(name: string) {
  const options = { cwd: root, env: { ...process.env, NO_COLOR: '1' }, timeout: 80_000 }
  return spawnSync(process.execPath, ['scripts/example.ts', name], { ...options, encoding: 'utf8' })
}

test('every example has an expected output, and a line in the index', () => {
  expect(examples.toSorted()).toEqual(Object.keys(outputs).sort())
  const index = readFileSync(join(root, 'examples', 'README.md'), 'utf8')
  expect(examples.filter(name => !index.includes(`| [${name}](${name}) |`))).toEqual([])
})

test.each(Object.entries(outputs))('%s prints what is expected, and ends by itself', (name, expected) => {
  const { status, stdout, stderr } = runExample(name.split('.')[0]!)
  expect(status, stdout + stderr).toBe(0)
  expect(stdout).toEqual(typeof expected === 'string' ? expected : expect.stringMatching(expected))
})

test('an unknown name is refused with the list of examples', () => {
  const { status, stderr } = runExample('transactions')
  expect(status).toBe(2)
  expect(stderr).toContain('embedded-store, leader-failover, mail-queue, orders')
})
