/**
 * @module-tag system
 */
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, symlinkSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import type { Shell } from '../completion/scripts.ts'

const HOSTILE_GROUP = 'b$(touch hacked) a:1'

async function suggest(line: string, env: Record<string, string> = {}, shell: Shell = 'fish') {
  const args = ['completion', shell, '--suggest']
  const { code, lines, notes } = await runCommand(args, { env: { ...env, COMP_LINE: line }, secrets: [] })
  expect(notes).toEqual([])
  return code === 0 ? lines.map(one => one.split('\t')[0]) : 'files'
}

/** Starts a broker with two topics and two groups, and returns its address. */
async function startCluster(): Promise<string> {
  const { broker } = await startLiveBroker()
  const address = `127.0.0.1:${broker.port}`
  await runCommand(['topic', 'create', 'orders', 'payments', '-b', address])
  await broker.produce('orders', [{ value: 'tea' }])
  for (const group of ['readers', HOSTILE_GROUP])
    await runCommand(['group', 'seek', group, '--to', 'start', '--topics', 'orders', '-b', address])
  return address
}

test.each([
  ['loggerhead cons', ['consume']],
  ['loggerhead help cons', ['consume']],
  ['loggerhead topics add-', ['add-partitions']],
  ['loggerhead consume a --fetch-max-w', ['--fetch-max-wait']],
  ['loggerhead kv lease gr', ['grant']],
  ['loggerhead completion p', ['powershell']],
  ['loggerhead check ', 'files'],
  ['loggerhead topic list --tls-ca ', 'files'],
  ['loggerhead consume a --num ', []],
])('%j suggests %j', async (line, words) => {
  expect(await suggest(line)).toEqual(words)
})

test('suggests the topics and groups of the cluster that the line names', async () => {
  const address = await startCluster()
  const home = { XDG_CONFIG_HOME: await temporaryFolder() }
  await runCommand(['profile', 'create', 'lab', '-b', address], { env: home })
  const env = { ...home, LOGGERHEAD_BROKERS: address }
  const cases: [line: string, words: string[], env: Record<string, string>, shell?: Shell][] = [
    ['consume ', ['orders', 'payments'], env],
    ['consume __c', ['__consumer_offsets'], env],
    ['topic create ', [], env],
    ['config get topic p', ['payments'], env],
    ['consume orders -g r', ['readers'], env],
    ['consume orders --group=r', ['--group=readers'], env],
    ['consume orders --group=r', ['readers'], env, 'bash'],
    ['group describe b', ['b\\$\\(touch\\ hacked\\)\\ a:1'], env, 'bash'],
    ['group describe "b', [], env, 'bash'],
    ['group seek readers --topics orders,p', ['orders,payments'], env],
    [`topic --bootstrap-server '${address}' --describe --topic o`, ['orders'], {}],
    ['produce -b "$MINE" o', ['orders'], { MINE: address }],
    ['--profile ', ['lab'], home],
    ['profile use ', ['lab'], home],
    ['--profile lab consume o', ['orders'], home],
  ]
  for (const [line, words, variables, shell] of cases)
    expect(await suggest(`loggerhead ${line}`, variables, shell), line).toEqual(words)
  expect(await suggest('LOGGERHEAD_PROFILE=lab loggerhead consume o', home)).toEqual(['orders'])
})

test('is silent if no broker runs, and asks for no password', async () => {
  expect(await suggest('loggerhead consume -b 127.0.0.1:1 --timeout 600 ')).toEqual([])
  expect(await suggest('loggerhead consume --user ann ')).toEqual([])
})

test('gives up on a broker that does not answer', { tags: ['system'] }, async () => {
  const server = createServer(socket => socket.resume()).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  expect(await suggest(`loggerhead consume -b 127.0.0.1:${port} --timeout 600 `)).toEqual([])
})

/** Returns a folder and variables in which shells find `loggerhead`, a broker, and the script `script`. */
async function shellHome(shell: Shell) {
  const cwd = await temporaryFolder()
  symlinkSync(fileURLToPath(new URL('../../../bin/loggerhead.js', import.meta.url)), join(cwd, 'loggerhead'))
  writeFileSync(join(cwd, 'script'), (await runCommand(['completion', shell])).bytes)
  const PATH = [cwd, dirname(process.execPath), process.env.PATH].join(delimiter)
  return { cwd, env: { PATH, HOME: cwd, TERM: 'dumb', LOGGERHEAD_BROKERS: await startCluster() } }
}

const has = (program: string) => process.platform === 'linux' && spawnSync('which', [program]).status === 0

test.for([
  ['bash', 'bash --norc', '. ./script'],
  ['zsh', 'zsh -f', 'autoload compinit; compinit -u -D; . ./script'],
  ['fish', 'fish -N', 'source script'],
] as const)(
  '%s completes a hostile name as one word',
  { tags: ['system'] },
  async ([shell, start, load], { skip }) => {
    skip(!has(shell))
    const home = await shellHome(shell)
    // `script` of util-linux provides a pseudo-terminal.
    const terminal = spawn('script', ['-qc', start, '/dev/null'], home)
    onTestFinished(() => void terminal.kill('SIGKILL'))
    let screen = ''
    terminal.stdout.on('data', text => (screen += text))
    terminal.stdin.write(`${load}; echo is'' loaded\n`)
    await expect.poll(() => screen).toContain('is loaded')
    terminal.stdin.write('loggerhead group describe b\t --json\n')
    await expect.poll(() => screen, { timeout: 60_000 }).toContain(`"group":"${HOSTILE_GROUP}"`)
    expect(existsSync(join(home.cwd, 'hacked'))).toBe(false)
    // A shell writes its history as it ends. That must be over before its home is removed.
    terminal.stdin.write('exit\n')
    await once(terminal, 'exit')
  },
)

test('PowerShell completes a hostile name as one word', { tags: ['system'] }, async ({ skip }) => {
  skip(!has('pwsh'))
  const program = `Get-Content -Raw script | Invoke-Expression
    (TabExpansion2 'loggerhead group describe ' 26).CompletionMatches.CompletionText`
  const { stdout } = await promisify(execFile)(
    'pwsh',
    ['-NoProfile', '-Command', program],
    await shellHome('powershell'),
  )
  expect(stdout).toBe(`'${HOSTILE_GROUP}'\nreaders\n`)
})
