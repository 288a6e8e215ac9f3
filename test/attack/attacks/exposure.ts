/** Checks that secrets are never visible, and that by default only this machine can reach the broker. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { DescribeConfigs } from '../../../src/protocol/messages/describe-configs.ts'
import { launch, run, until } from '../../support/harness/process.ts'
import { listFiles } from '../../support/harness/source-files.ts'
import type { Attack } from '../attack.ts'
import { PASSWORD } from '../login-listeners.ts'
import { JAAS_SECRET, SECRET, type Target } from '../target.ts'

const repository = fileURLToPath(new URL('../../..', import.meta.url))
/** Every password in the settings and in the attacks begins with this word. */
const COMMON_PART = 'hunter2'
/** Every JSON Web Token begins with these letters, which are `{"` in base64. */
const TOKEN_START = 'eyJ'

/**
 * Checks that the passwords in the broker's settings, and those that clients have tried, appear neither in
 * its log, nor in its responses, nor in the output of `loggerhead config`. The log must not contain tokens
 * either.
 */
async function secrets(target: Target): Promise<string[]> {
  const places = new Map<string, string>([['the log', target.logText()]])
  for (const path of ['/metrics', '/health/ready', '/health/live', '/']) {
    const response = await fetch(`http://127.0.0.1:${target.httpPort}${path}`)
    places.set(path, await response.text())
  }
  const client = await target.client()
  for (const [resourceType, resourceName] of [
    [4, '1'],
    [4, ''],
    [8, '1'],
    [2, 'prey-0'],
  ] as const) {
    for (const configurationKeys of [
      null,
      ['ssl.keystore.password', 'sasl.jaas.config', 'loggerhead.users'],
    ]) {
      const resources = [{ resourceType, resourceName, configurationKeys }]
      const options = { resources, includeSynonyms: true, includeDocumentation: true }
      const answer = await client.request(DescribeConfigs, 4, options)
      places.set(`DescribeConfigs of ${resourceType} ${resourceName}`, JSON.stringify(answer))
    }
  }
  await client.close()
  const settings = [
    `ssl.keystore.password=${SECRET}`,
    `sasl.jaas.config=x password="${JAAS_SECRET}";`,
    `loggerhead.users=ann:${PASSWORD}`,
  ]
  const command = [
    join(repository, 'bin/loggerhead.js'),
    'config',
    ...settings.flatMap(each => ['--set', each]),
  ]
  const shown = await run(process.execPath, command)
  places.set('loggerhead config', shown.stdout + shown.stderr)
  const problems: string[] = []
  for (const [place, text] of places) {
    if (text.includes(COMMON_PART)) problems.push(`a password is visible in ${place}`)
  }
  if (target.logText().includes(TOKEN_START)) problems.push('a token is visible in the log')
  if (!shown.stdout.includes('ssl.keystore.password'))
    problems.push('loggerhead config does not list the setting')
  return problems
}

/**
 * Starts a broker without settings, and checks that other machines cannot reach its default ports. Returns
 * the problems, or undefined if these ports are already in use.
 */
export async function defaultListeners(): Promise<string[] | undefined> {
  if (!(await isFree(9092)) || !(await isFree(9644))) return undefined
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-attack-'))
  const logFile = join(folder, 'log')
  const command = [join(repository, 'bin/loggerhead.js'), 'start', '--data', join(folder, 'data')]
  const broker = launch(process.execPath, command, logFile)
  try {
    await until('the line that says ready', () => readFileSync(logFile, 'utf8').includes('"event":"ready"'))
    const addresses = listeningAddresses(broker.pid)
    const open = addresses.filter(address => !isLoopback(address))
    if (addresses.length < 2) return [`found only ${addresses.join(', ')}`]
    return open.length > 0 ? [`it listens on ${open.join(', ')}`] : []
  } finally {
    broker.kill('SIGKILL')
    await broker.ended
    await rm(folder, { recursive: true, force: true })
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const server = createServer()
    server.on('error', () => resolve(false))
    server.listen(port, () => server.close(() => resolve(true)))
  })
}

const LISTENING = '0A'

/**
 * Returns the addresses on which a process listens, as Linux writes them in `/proc/net/tcp`: hexadecimal, in
 * groups of 32 bits that have the machine's byte order.
 */
function listeningAddresses(pid: number): string[] {
  const folder = `/proc/${pid}/fd`
  const own = new Set(
    readdirSync(folder).map(name => {
      try {
        return /^socket:\[(\d+)\]$/.exec(readlinkSync(join(folder, name)))?.[1]
      } catch {
        return undefined // The process has closed this file in the meantime.
      }
    }),
  )
  return ['tcp', 'tcp6'].flatMap(name =>
    readFileSync(`/proc/${pid}/net/${name}`, 'utf8')
      .trim()
      .split('\n')
      .slice(1)
      .map(line => line.trim().split(/\s+/))
      .filter(([, , , state, , , , , , inode]) => state === LISTENING && own.has(inode))
      .map(([, local]) => local!.split(':')[0]!),
  )
}

function isLoopback(address: string): boolean {
  return address.endsWith('7F') && address.length === 8
    ? true
    : address === '00000000000000000000000001000000'
}

/**
 * Checks that each dependency has a recorded reason, that a checksum pins it, and that none runs a script
 * when it is installed.
 */
async function supplyChain(): Promise<string[]> {
  const read = (name: string) => JSON.parse(readFileSync(join(repository, name), 'utf8'))
  const { packages } = read('package-lock.json') as {
    packages: Record<
      string,
      { dev?: boolean; optional?: boolean; integrity?: string; hasInstallScript?: boolean; link?: boolean }
    >
  }
  const { dependencies, devDependencies } = read('package.json')
  const problems: string[] = []
  const installed = Object.entries(packages).filter(([path]) => path !== '')
  for (const [path, { dev, optional, integrity, hasInstallScript }] of installed) {
    // The lock file may lack the checksums of the linter's packages for other platforms.
    if (!integrity && !(dev && optional)) problems.push(`${path} is not pinned`)
    if (hasInstallScript) problems.push(`${path} runs a script when installed`)
  }
  for (const [name, version] of Object.entries({ ...dependencies, ...devDependencies })) {
    if (!/^\d+\.\d+\.\d+$/.test(version as string))
      problems.push(`${name} ${version} is not an exact version`)
  }
  const decisions = listFiles('docs/decisions').map(path => readFileSync(join(repository, path), 'utf8'))
  for (const name of Object.keys(dependencies))
    if (!decisions.some(text => text.includes(name))) problems.push(`no decision has the reason for ${name}`)
  return problems
}

export const exposure: readonly Attack[] = [
  { name: 'passwords are not visible', play: secrets },
  { name: 'the dependencies of the broker', play: supplyChain },
]
