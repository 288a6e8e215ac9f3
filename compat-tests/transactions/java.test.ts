/** Runs the scenarios of the Java client with transactions. */
import { fileURLToPath } from 'node:url'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { Program } from '../support/programs.ts'
import { suite } from '../support/scenario.ts'

const source = fileURLToPath(new URL('Transactions.java', import.meta.url))

const program = new Program('Transactions.java', async ({ bootstrap }) => {
  await ensureKafkaJars()
  return ['java', ...javaArguments(source, [bootstrap])]
})

const scenarios = [
  'commits and aborts',
  'reads, changes and writes records',
  'commits offsets only for the present members of a group',
  'fences a producer when another one takes its id',
  'continues after a transaction that took too long',
  'describes and lists transactions',
  'aborts and fences as an administrator',
]

suite('java transactions', scenario => {
  for (const title of scenarios)
    scenario(title, fixture => program.answerOf(fixture, title), { timeoutMs: 300_000 })
})
