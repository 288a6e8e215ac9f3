/**
 * Tests `loggerhead volume` and `loggerhead files` against a real broker.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { type CommandOptions, runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'

const LISTENERS = {
  'loggerhead.volumes.listeners': 'nbd://localhost:0',
  'loggerhead.files.listeners': 'nfs://localhost:0',
}

/** Starts a broker. `run` must succeed, and returns lines with single spaces. */
async function open(config: object = LISTENERS, options: object = {}) {
  const { broker } = await startLiveBroker({ console: true, config, ...options })
  const env = { LOGGERHEAD_HTTP_URL: broker.consoleUrl }
  const cli = (line: string, more: CommandOptions = {}) =>
    runCommand(line.split(' '), { ...more, env: { ...env, ...more.env } })
  const run = async (line: string) => {
    const { code, notes, lines } = await cli(line)
    expect(code, `${line}: ${notes}`).toBe(0)
    return lines.map(one => one.replace(/ +/g, ' '))
  }
  return { broker, cli, run }
}

test('a person is told that a list is empty, and a script gets only the headings', async () => {
  const { cli } = await open()
  const lines = [expect.stringMatching(/^NAME /)]
  const notes = ['there are no volumes']
  expect(await cli('volume list', { showsResults: true })).toMatchObject({ code: 0, lines, notes })
  expect(await cli('volume list')).toMatchObject({ code: 0, lines, notes: [] })
})

test('the options volumes and files open the ports, and env leads the commands to the broker', async () => {
  const { broker } = await startLiveBroker({ volumes: true, files: true, console: true })
  const run = async (line: string) => (await runCommand(line.split(' '), { env: broker.env })).lines.join()
  for (const line of ['volume create db --size 1M', 'files create uploads']) await run(line)
  expect(broker.volumesUrl).toMatch(/^nbd:/)
  expect(await run('volume describe db')).toContain(` ${new URL(broker.volumesUrl).port} `)
  expect(await run('files mount-command uploads')).toContain(`port=${new URL(broker.filesUrl).port},`)
})

test('a volume is created, changed, rolled back and deleted', async () => {
  const { cli, run } = await open()
  expect(await run('volume create db --size 1.5G')).toEqual(['volume db was created with a size of 1.5 GiB'])
  expect(await run('volume describe db')).toEqual(
    expect.arrayContaining([
      'allows ::1 127.0.0.0/8',
      expect.stringMatching(/^command nbd-client -N db\/\$\(hostname\) localhost [1-9]\d+ /),
    ]),
  )
  for (const line of ['resize db 2GiB', 'allow db --allow fd00::/8:ro --allow 10.0.0.7'])
    await run(`volume ${line}`)
  expect(await run('volume release db')).toEqual(['volume db no longer has fenced holders'])
  expect(await run('volume release db --force')).toEqual(['volume db no longer has a holder'])
  for (const name of ['one', 'two', 'three']) await run(`volume snapshot db ${name}`)
  await run('volume delete-snapshot db one --yes')
  for (const line of ['rollback db two', 'delete-snapshot db two', 'delete db'])
    for (const options of [{ isTyped: true, input: 'n\n' }, {}])
      expect(await cli(`volume ${line}`, options)).toMatchObject({ code: 1, lines: [] })
  expect(await run('volume rollback db two --yes')).toEqual([
    'volume db was rolled back to two',
    'snapshot three was deleted',
  ])
  expect(JSON.parse((await run('volume describe db --json'))[0]!)).toMatchObject({
    size: 2 ** 31,
    rules: [{ range: '10.0.0.7' }, { range: 'fd00::/8', isReadOnly: true }],
    snapshots: [{ name: 'two' }],
  })
  expect((await run('volume list'))[1]).toMatch(/^db 2.0 GiB \S+ B - 1 /)
  expect((await cli('volume delete db', { isTyped: true, input: 'y\n' })).code).toBe(0)
  expect(await run('volume list --json')).toEqual(['[]'])
})

test('a file system gets a quota and an address list, and prints its mount command', async () => {
  const { cli, run } = await open()
  await run('files create up --quota 1M --allow 10.0.0.0/24:root:ro')
  const env = { COMP_LINE: 'loggerhead files describe u' }
  expect((await cli('completion fish --suggest', { env })).lines).toEqual(['up'])
  expect(await run('files describe up')).toEqual(
    expect.arrayContaining(['quota 1.0 MiB', 'inodes 1', 'allows 10.0.0.0/24:ro:root']),
  )
  await run('files allow up --allow ::1')
  expect(await run('files describe up')).toEqual(expect.arrayContaining(['quota 1.0 MiB', 'allows ::1']))
  await run('files resize up none')
  expect((await run('files list'))[1]).toMatch(/^up - 0 B 1 /)
  expect((await run('files mount-command up'))[0]).toMatch(/,port=(\d+),mountport=\1,nolock localhost:\/up /)
  expect(await cli('files delete up')).toMatchObject({ code: 1, lines: [] })
  expect(await run('files delete up --yes')).toEqual(['file system up was deleted'])
})

test('create warns when the volumes exceed half of the disk', async () => {
  const { cli } = await open(LISTENERS, { dataDir: await temporaryFolder() })
  expect((await cli('volume create small --size 1M')).notes).toEqual([])
  expect((await cli('volume create large --size 1P')).notes).toEqual([expect.stringContaining('half of')])
})

test('errors name the value and the remedy, and leave no volume', async () => {
  const { cli, run } = await open()
  await run('volume create db --size 1M')
  for (const [line, code, text] of [
    ['create db --size 1M', 1, 'the volume already exists'],
    ['create a --size big', 2, '--size big: must be'],
    ['create a --size 1000', 1, '1000 bytes is not a multiple of 512'],
    ['create a@b --size 1M', 1, "'a@b' is not a valid name"],
    ['create a --size 1M --allow 10.0.0.0/33', 1, "'10.0.0.0/33' is not an IP address"],
    ['create a --size 1M --allow ::1 --allow 0::1:ro', 1, 'twice'],
    ['create a --size 1M --allow ::1:root', 1, 'root does not apply'],
    ['resize db 4K', 1, 'cannot shrink'],
    ['allow db', 2, '--allow'],
    ['rollback db never --yes', 1, 'there is no snapshot never'],
    ['describe other', 1, 'there is no volume other'],
    ['list --http-url http://127.0.0.1:1', 1, 'loggerhead.http.enable'],
  ] as const)
    expect(await cli(`volume ${line}`), line).toMatchObject({ code, notes: [expect.stringContaining(text)] })
  expect(await run('volume list')).toHaveLength(2)
})

test('the commands name the setting while a listener is missing, and the service stays unloaded', async () => {
  const { broker, cli } = await open({})
  expect((await cli('volume list')).notes[0]).toMatch('start it with loggerhead.volumes.enable=true')
  expect(await broker.metrics()).not.toContain('loggerhead_volumes_')
})
