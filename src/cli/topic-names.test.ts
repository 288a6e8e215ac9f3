import { expect, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { startLiveBroker } from '../../test/support/fixtures/live-broker.ts'

const config = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
}

test.each([
  ['cluster health', 0],
  ['cluster balance --yes', 0],
  ['cluster recover --yes', 0],
  ['cluster elect', 0],
  ['transaction find-hanging', 0],
  ['cluster drain 1 --yes', 1],
  ['cluster unregister 1 --yes', 1],
])('%s fails if ACLs hide a topic', async (line, codeOtherwise) => {
  const { broker } = await startLiveBroker({ config, topics: ['orders', 'salaries'] })
  const cli = (words: string) => runCommand([...words.split(' '), '-b', broker.address])
  const outcome = async () => {
    const { code, notes } = await cli(line)
    return [code, notes.join().includes('DESCRIBE on all topics')]
  }
  await cli('acl create --allow-principal ann --operation all --topic salaries')
  expect(await outcome()).toEqual([1, true])
  expect((await cli('transaction find-hanging orders')).code).toBe(0)
  await cli('acl create --allow-principal ANONYMOUS --operation read --topic salaries')
  expect(await outcome()).toEqual([codeOtherwise, false])
})
