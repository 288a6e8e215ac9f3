import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { type CommandOptions, runCommand } from '../../../test/support/clients/command-line.ts'
import { certificatePath } from '../../../test/support/fixtures/certificates.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import type { ConnectFlags } from '../connect/client-settings.ts'
import { settingsFor } from '../profiles/chosen-profile.ts'
import { configHome } from '../profiles/profile-folder.ts'

/** Returns a user who has the profiles `prod` and `test`, and uses `test`. */
async function newUser() {
  const home = await temporaryFolder()
  const cli = (line: string, { env, ...options }: CommandOptions = {}, ...more: string[]) =>
    runCommand([...line.split(' '), ...more], { ...options, env: { XDG_CONFIG_HOME: home, ...env } })
  await cli('profile create prod -b prod:1 --user ann --save-password', { input: 'hers\n' })
  await cli('profile create test -b test:1 --user bob')
  await cli('profile use test')
  /** Returns where a command would connect, and with which user and password. */
  const target = async (options: ConnectFlags, env = {}) => {
    const settings = await settingsFor(options, { env: { XDG_CONFIG_HOME: home, ...env }, note() {} })
    return ['bootstrap.servers', 'sasl.username', 'sasl.password']
      .flatMap(name => settings.text(name) ?? [])
      .join(' ')
  }
  return {
    cli,
    target,
    home,
    fileOf: (name: string) => join(home, 'loggerhead/profiles', `${name}.properties`),
  }
}

test('a command reaches the cluster of a profile, and names a profile that its line does not name', async () => {
  const { cli } = await newUser()
  const { broker } = await startLiveBroker()
  await cli(`profile create local -b 127.0.0.1:${broker.port}`)
  expect(await cli('topic create orders --profile local')).toMatchObject({ code: 0, notes: [] })
  await cli('profile use local')
  expect(await cli('topic list')).toMatchObject({
    lines: [expect.any(String), expect.stringMatching(/^orders /)],
    notes: [`profile local (127.0.0.1:${broker.port})`],
  })
})

test('options count more than variables, and these more than the profile in use', async () => {
  const { target } = await newUser()
  expect(await target({})).toBe('test:1 bob')
  expect(await target({}, { LOGGERHEAD_PROFILE: 'prod' })).toBe('prod:1 ann hers')
  expect(await target({ profile: 'test' }, { LOGGERHEAD_PROFILE: 'prod' })).toBe('test:1 bob')
  expect(await target({ profile: 'test' }, { LOGGERHEAD_BROKERS: 'other:1' })).toBe('test:1 bob')
})

test('another address gets nothing of a profile', async () => {
  const { cli, target } = await newUser()
  await cli('profile use prod')
  expect(await target({ brokers: 'other:1' }, { LOGGERHEAD_PROFILE: 'prod' })).toBe('other:1')
  expect(await target({ property: ['metadata.broker.list=other:1'] })).toBe('other:1')
  expect(await target({}, { LOGGERHEAD_BROKERS: 'other:1' })).toBe('other:1')
})

test('a command says if a forgotten variable takes the place of the profile in use', async () => {
  const { cli, home } = await newUser()
  const notesOf = async (options: ConnectFlags) => {
    const notes: string[] = []
    const env = { XDG_CONFIG_HOME: home, LOGGERHEAD_BROKERS: 'other:1' }
    await settingsFor(options, { env, note: line => notes.push(line) })
    return notes
  }
  expect(await notesOf({})).toEqual(['LOGGERHEAD_BROKERS takes precedence over the profile test'])
  expect(await notesOf({ brokers: 'third:1' })).toEqual([])
  await cli('profile use --none')
  expect(await notesOf({})).toEqual([])
})

test('variables supply only the password that a profile lacks', async () => {
  const { target } = await newUser()
  const env = { LOGGERHEAD_USER: 'eve', LOGGERHEAD_PASSWORD: 'set', LOGGERHEAD_TOKEN: 'token' }
  expect(await target({ profile: 'prod' }, env)).toBe('prod:1 ann hers')
  expect(await target({ profile: 'test' }, env)).toBe('test:1 bob set')
})

test('a command fails rather than guess a cluster', async () => {
  const { cli, target, fileOf } = await newUser()
  await expect(target({ profile: 'prod', brokers: 'other:1' })).rejects.toThrow(
    '--profile and --brokers both',
  )
  await expect(target({}, { LOGGERHEAD_PROFILE: 'prod', LOGGERHEAD_BROKERS: 'other:1' })).rejects.toThrow(
    'both specify a cluster',
  )
  await expect(target({ profile: 'prd' })).rejects.toThrow('no profile prd (--profile), did you mean prod?')
  await expect(target({ profile: '' })).rejects.toThrow('there is no profile')
  writeFileSync(fileOf('test'), '')
  await expect(target({})).rejects.toThrow('the profile test does not specify a cluster')
  rmSync(fileOf('test'))
  await expect(target({})).rejects.toThrow('there is no profile test (loggerhead profile use)')
  await cli('profile use --none')
  expect(await target({})).toBe('')
})

test('only --profile chooses a protected profile', async () => {
  const { cli, target } = await newUser()
  await cli('profile create test -b live:1 --protected --replace')
  await expect(target({})).rejects.toThrow('is protected')
  await expect(target({}, { LOGGERHEAD_PROFILE: 'test' })).rejects.toThrow('is protected')
  expect((await cli('profile use test')).code).toBe(2)
  expect(await target({ profile: 'test' })).toBe('live:1')
})

test('lists and deletes profiles', async () => {
  const { cli } = await newUser()
  expect((await cli('profile list')).lines).toEqual([
    'NAME  BROKERS  PROTOCOL        USER  STATE',
    'prod  prod:1   SASL_PLAINTEXT  ann   -',
    'test  test:1   SASL_PLAINTEXT  bob   in use',
  ])
  await cli('profile delete test')
  expect(JSON.parse((await cli('profile list --json')).lines[0]!)).toMatchObject([
    { name: 'prod', current: false },
  ])
})

test('a file without an address does not lead from the profile in use to localhost', async () => {
  const { cli, target, home } = await newUser()
  const commandConfig = join(home, 'empty.properties')
  writeFileSync(commandConfig, '')
  await expect(target({ commandConfig })).rejects.toThrow(
    'overrides the profile test, but does not specify a cluster',
  )
  expect(await target({ commandConfig, brokers: 'other:1' })).toBe('other:1')
  const notesOf = async (line: string) =>
    (
      await cli(
        `${line} --timeout 1 --command-config`,
        { env: { LOGGERHEAD_SCHEMA_REGISTRY_URL: 'http://127.0.0.1:1' } },
        commandConfig,
      )
    ).notes.join()
  expect(await notesOf('topic list')).toContain('does not specify a cluster')
  expect(await notesOf('schema list')).toContain('127.0.0.1:1')
  expect(await notesOf('schema list --schema-registry-url http://127.0.0.1:2')).toContain('127.0.0.1:2')
})

test('no command goes to another cluster after the profile in use was deleted', async () => {
  const { cli, target } = await newUser()
  await cli('profile delete test')
  await expect(target({})).rejects.toThrow('there is no profile test (loggerhead profile use)')
  await cli('profile use --none')
  expect(await target({})).toBe('')
})

test('imports a client.properties into a private file, and never prints its secrets', async () => {
  const { cli, target, home, fileOf } = await newUser()
  const file = join(home, 'client.properties')
  const login = 'PlainLoginModule required username="cy" password="sesame";'
  writeFileSync(file, `bootstrap.servers=cloud:1\nsasl.jaas.config=${login}\nbasic.auth.user.info=cy:sesame`)
  const authority = certificatePath('authority.pem')
  await cli('profile create cloud', {}, '--command-config', file, '--tls-ca', relative('.', authority))
  expect(await target({ profile: 'cloud' })).toBe('cloud:1 cy sesame')
  if (process.platform !== 'win32') expect(statSync(fileOf('cloud')).mode & 0o777).toBe(0o600)
  expect(JSON.parse((await cli('profile show cloud --json')).lines[0]!).settings).toMatchObject({
    'security.protocol': 'SASL_SSL',
    'ssl.truststore.location': authority,
    'sasl.password': '[hidden]',
  })
  for (const line of ['profile show cloud', 'profile show cloud --json', 'profile list --json'])
    expect(String((await cli(line)).bytes)).not.toContain('sesame')
})

test('a new profile takes nothing from the variables', async () => {
  const { cli, fileOf } = await newUser()
  await cli('profile create new -b new:1', { env: { LOGGERHEAD_USER: 'eve', LOGGERHEAD_PASSWORD: 'set' } })
  expect(readFileSync(fileOf('new'), 'utf8')).toBe('bootstrap.servers=new:1\nsecurity.protocol=PLAINTEXT\n')
})

test('refuses a profile that could not work, or would replace another one', async () => {
  const { cli } = await newUser()
  for (const [line, text] of [
    ['../x -b a:1', 'not a valid profile name'],
    ['Prod -b a:1', 'the profile prod already exists'],
    ['x', 'address: specify it with --brokers'],
    ['x -b a:b', 'must be host:port'],
    ['x -b a:1 --tls-ca /none', 'cannot be read'],
    ['x -b a:1 --save-password', 'requires --user'],
  ])
    expect(await cli(`profile create ${line}`)).toMatchObject({
      code: 2,
      notes: [expect.stringContaining(text!)],
    })
})

test('profiles are in the usual folder of each system, which only the environment names', () => {
  const env = { HOME: 'me', APPDATA: 'roaming' }
  expect(configHome(env, 'linux')).toBe(join('me', '.config'))
  expect(configHome(env, 'darwin')).toBe(join('me', 'Library', 'Application Support'))
  expect(configHome(env, 'win32')).toBe('roaming')
  expect(configHome({ ...env, XDG_CONFIG_HOME: 'mine' }, 'darwin')).toBe('mine')
  expect(configHome({}, 'linux')).toBeUndefined()
})
