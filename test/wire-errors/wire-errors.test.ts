/**
 * @module-tag system
 */
import { expect, onTestFinished, test } from 'vitest'
import { ErrorCode, type ErrorName } from '../../src/protocol/errors.ts'
import { emittedErrors } from '../support/checkers/emitted-errors.ts'
import { accessRuleErrors } from './access-rules.ts'
import { administrationErrors } from './administration.ts'
import { clusterErrors } from './cluster.ts'
import { WireEnvironment } from './environment.ts'
import { groupErrors } from './groups.ts'
import { loginErrors } from './logins.ts'
import { recordErrors } from './records.ts'
import { shareGroupErrors } from './share-groups.ts'
import { tokenErrors } from './tokens.ts'
import { transactionErrors } from './transactions.ts'

const rows = [
  ...recordErrors,
  ...groupErrors,
  ...shareGroupErrors,
  ...administrationErrors,
  ...clusterErrors,
  ...loginErrors,
  ...accessRuleErrors,
  ...tokenErrors,
  ...transactionErrors,
]

type Row = (typeof rows)[number]

/** The error codes that the source names but the broker never sends, each with the reason. */
const NEVER_TOLD: Partial<Record<ErrorName, string>> = {
  OFFSET_NOT_AVAILABLE:
    'one broker knows at once what is committed, and always reaches its share coordinator',
  RECORD_LIST_TOO_LARGE:
    'groups return INVALID_COMMIT_OFFSET_SIZE or UNKNOWN_SERVER_ERROR instead, as in Kafka',
  REPLICA_NOT_AVAILABLE: 'only a service gets it, from a state machine that this broker does not have',
  BROKER_NOT_AVAILABLE: 'only a service gets it, from a broker that has stopped',
}

/** To cause these errors, a test must wait until brokers time out. */
const isSlow = ({ error }: Row) => error === 'NOT_CONTROLLER' || error === 'REQUEST_TIMED_OUT'

test.each(rows.filter(row => !isSlow(row)))('a client gets $error when $when', expectError)
test.each(rows.filter(isSlow))('a client gets $error when $when', expectError)

async function expectError({ error, make }: Row): Promise<void> {
  const stage = new WireEnvironment()
  onTestFinished(() => stage.close())
  await make(stage)
  expect([...stage.seen], `codes received, ${error} is ${ErrorCode[error]}`).toContain(ErrorCode[error])
}

test('every error code that the source can return is caused by a test', () => {
  const made: string[] = rows.map(({ error }) => error)
  const missing = [...emittedErrors()].filter(([name]) => !made.includes(name) && !(name in NEVER_TOLD))
  expect(missing).toEqual([])
})

test('every tested error code is in the source, and the exceptions are never sent', () => {
  const emitted = emittedErrors()
  for (const { error } of rows) expect([...emitted.keys()]).toContain(error)
  for (const name of Object.keys(NEVER_TOLD)) {
    expect(emitted.has(name)).toBe(true)
    expect(rows.some(({ error }) => error === name)).toBe(false)
  }
})
