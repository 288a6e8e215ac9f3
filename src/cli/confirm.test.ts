import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { startLiveBroker } from '../../test/support/fixtures/live-broker.ts'

const ADD_YES = 'nothing was changed; add --yes to proceed without confirmation'
const config = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

test.each([
  ['topic', 'topic create NAME', 'topic delete -r test-.*'],
  ['group', 'group seek NAME --to end --topics orders', 'group delete -r test-.*'],
  ['acl', 'acl create --allow-principal NAME --operation read --topic t', 'acl delete --topic t'],
])('deleting by pattern shows every %s and asks', async (kind, create, remove) => {
  const { broker } = await startLiveBroker({ config, topics: ['orders'] })
  const cli = (line: string, typed?: string) =>
    runCommand([...line.split(' '), '-b', broker.address], {
      input: typed ?? '',
      isTyped: typed !== undefined,
    })
  const named = (lines: string[]) => lines.join().match(/test-\d/g) ?? []
  const left = async () => named((await cli(`${kind} list`)).lines)
  for (const name of ['test-1', 'test-2']) await cli(create.replace('NAME', name))

  const refused = await cli(remove, 'n\n')
  expect([refused.code, named(refused.notes)]).toEqual([1, ['test-1', 'test-2']])
  expect(named((await cli(`${remove} --dry`)).lines)).toEqual(['test-1', 'test-2'])
  expect(await left()).toEqual(['test-1', 'test-2'])
  expect((await cli(remove, 'y\n')).code).toBe(0)
  expect(await left()).toEqual([])

  await cli(create.replace('NAME', 'test-3'))
  const scripted = await cli(remove)
  expect([scripted.code, named(scripted.notes), scripted.notes.at(-1)]).toEqual([1, ['test-3'], ADD_YES])
  const { code, lines, notes } = await cli(`${remove} --yes`)
  expect([code, named(lines), notes]).toEqual([0, ['test-3'], []])
  expect(await left()).toEqual([])
})

test('the input of a script is neither an answer nor waited for', async () => {
  const { broker } = await startLiveBroker({ topics: ['test-1'] })
  for (const input of [new PassThrough(), new PassThrough().end('y\n')])
    expect(
      await runCommand(['topic', 'delete', '-r', 'test-.*', '-b', broker.address], { input }),
    ).toMatchObject({ code: 1, notes: ['TOPIC', 'test-1', ADD_YES] })
})

test('an expression matches whole names, and internal topics only if it contains __ itself', async () => {
  const { broker } = await startLiveBroker({ topics: ['test', 'test-1', 'latest-orders'] })
  const cli = (line: string) => runCommand([...line.split(' '), '-b', broker.address])
  const matches = async (line: string) =>
    (await cli(`${line} --dry`)).lines.slice(1).map(row => row.split(' ')[0])
  for (const group of ['test', 'contest']) await cli(`group seek ${group} --to end --topics test`)
  expect(await matches('topic delete -r test')).toEqual(['test'])
  expect(await matches('topic delete -r test|orders')).toEqual(['test'])
  expect(await matches('topic delete -r tmp__.* .*s')).toEqual(['latest-orders'])
  expect(await matches('topic delete -r __con.*')).toEqual(['__consumer_offsets'])
  expect(await matches('group delete -r test')).toEqual(['test'])
  // A script passes the empty text if a variable is not set.
  expect(await cli('topic delete -r ')).toMatchObject({ code: 1, lines: [] })
  expect(await cli('topic delete -r x)|(.*')).toMatchObject({ code: 2, lines: [] })
})
