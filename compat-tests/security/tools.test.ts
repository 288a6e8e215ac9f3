/** Manages access rules and users with Kafka's tools, and checks that they take effect. */
import kafkajs from 'kafkajs'
import { expect } from 'vitest'
import type { Tool } from '../../test/support/harness/kafka-jars.ts'
import { until } from '../../test/support/harness/process.ts'
import { runTool } from '../support/tool-machine.ts'
import { type SecuredScene, securedSuite } from './secured-scenario.ts'

/** Runs a tool, and returns the lines of its output in sorted order, because the tools print sets. */
async function run({ bootstrap }: SecuredScene, tool: Tool, ...args: string[]) {
  const { code, stdout, stderr } = await runTool(bootstrap, tool, ['--bootstrap-server', bootstrap, ...args])
  const isOutput = (line: string) => line !== '' && !/^(\[|at )/.test(line)
  const lines = `${stdout}\n${stderr}`
    .replaceAll(bootstrap, 'BROKER')
    .split('\n')
    .map(line => line.trim())
  return { code, lines: lines.filter(isOutput).sort() }
}

async function canLogIn(bootstrap: string, username: string, password: string): Promise<boolean> {
  const sasl = { mechanism: 'scram-sha-512', username, password } as const
  const { NOTHING } = kafkajs.logLevel
  const admin = new kafkajs.Kafka({ brokers: [bootstrap], sasl, logLevel: NOTHING }).admin({
    retry: { retries: 0 },
  })
  try {
    await admin.connect()
    return true
  } catch (error) {
    if ((error as Error).name === 'KafkaJSSASLAuthenticationError') return false
    throw error
  } finally {
    await admin.disconnect()
  }
}

securedSuite('security tools', scenario => {
  scenario('kafka-acls adds, lists and removes rules', async fixture => {
    const acls = (...args: string[]) => run(fixture, 'kafka-acls', ...args)
    const [topic, group] = ['--topic', '--group'].map(option => [option, fixture.name()])
    const bob = ['--allow-principal', 'User:bob']
    const prefixed = ['--resource-pattern-type', 'prefixed']
    const matching = ['--resource-pattern-type', 'match']
    return {
      reads: await acls('--add', ...bob, '--operation', 'Read', '--operation', 'Describe', ...topic!),
      denied: await acls(
        '--add',
        '--deny-principal',
        'User:*',
        '--deny-host',
        '10.1.2.3',
        ...topic!,
        ...prefixed,
      ),
      producer: await acls('--add', ...bob, '--producer', '--idempotent', ...topic!),
      consumer: await acls('--add', ...bob, '--consumer', ...topic!, ...group!, ...prefixed),
      cluster: await acls('--add', '--allow-principal', 'User:carol', '--operation', 'Create', '--cluster'),
      literal: await acls('--list', ...topic!),
      matching: await acls('--list', ...matching, '--topic', fixture.name('more')),
      ofBob: await acls('--list', '--principal', 'User:bob'),
      all: await acls('--list'),
      removed: await acls('--remove', '--force', ...bob, '--operation', 'Read', ...topic!),
      removedAll: await acls('--remove', '--force', ...topic!, ...matching),
      left: await acls('--list'),
    }
  })

  scenario('kafka-configs creates, describes and deletes users', async fixture => {
    const user = ['--entity-type', 'users', '--entity-name', 'dora']
    const configs = (...args: string[]) => run(fixture, 'kafka-configs', ...args, ...user)
    const isKnown = () => canLogIn(fixture.broker.address('SASL_PLAINTEXT'), 'dora', 'dora-secret')
    const password = 'SCRAM-SHA-512=[iterations=4096,password=dora-secret]'
    const before = await isKnown()
    const created = await configs('--alter', '--add-config', password)
    await until('the new user to log in', isKnown)
    const described = await configs('--describe')
    const weak = await configs('--alter', '--add-config', 'SCRAM-SHA-256=[iterations=100,password=x]')
    const deleted = await configs('--alter', '--delete-config', 'SCRAM-SHA-512')
    await until('the deleted user to be refused', async () => !(await isKnown()))
    expect(before).toBe(false)
    return {
      created,
      described,
      weak,
      deleted,
      again: await configs('--alter', '--delete-config', 'SCRAM-SHA-512'),
    }
  })
})
