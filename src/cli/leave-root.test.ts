/**
 * Runs commands as root on the folders of a hostile user. Each needs a process of its own.
 *
 * @module-tag system
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { existsSync, globSync, readdirSync, statSync } from 'node:fs'
import { chmod, mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { createBroker } from '../index.ts'

const USER = 10_001
const PROGRAM = `${import.meta.dirname}/../../bin/loggerhead.js`

const give = (path: string) => execFileSync('chown', ['-hR', `${USER}`, path])
const ownersIn = (path: string) =>
  new Set(globSync(`${path}/**/{*,.*}`).map(one => `${statSync(one).uid}:${statSync(one).gid !== 0}`))

/** The user's folder `service` has the data `old` and its backup `monday`. `private` is root's. */
async function prepare() {
  const folder = await temporaryFolder()
  await chmod(folder, 0o755)
  await mkdir(`${folder}/private`, { mode: 0o700 })
  {
    await using broker = await createBroker({ dataDir: `${folder}/service/old`, topics: ['fruit'] })
    await broker.produce('fruit', [{ value: 'apples' }])
  }
  await runCommand(['backup', `${folder}/service/monday`, '-d', `${folder}/service/old`])
  give(`${folder}/service`)
  const loggerhead = (line: string) =>
    spawnSync(process.execPath, [PROGRAM, ...line.split(' ')], {
      cwd: folder,
      encoding: 'utf8',
      timeout: 50_000,
    })
  return { folder, loggerhead }
}

describe.runIf(process.getuid?.() === 0)('a command of root', () => {
  test("leaves its files to the broker's user, and reads settings that only root may read", async () => {
    const { folder, loggerhead } = await prepare()
    await writeFile(`${folder}/private/settings`, `log.dirs=${folder}/service/new/data`)
    expect(loggerhead('restore service/monday -c private/settings').status).toBe(0)
    expect(loggerhead('backup service/new/all --keep 1 -c private/settings').status).toBe(0)
    expect(existsSync(`${folder}/service/new/data/backup-status`)).toBe(true)
    expect(ownersIn(`${folder}/service/new`)).toEqual(new Set([`${USER}:true`]))
  })

  test("starts a broker as its folder's user, with settings that only root may read", async () => {
    const { folder } = await prepare()
    const ports = ['kv', 'schemas'].map(name => `loggerhead.${name}.listeners=`)
    await writeFile(`${folder}/private/settings`, [`log.dirs=${folder}/service/old`, ...ports].join('\n'))
    const args = [PROGRAM, ...'start --port 0 --http-port 0 -c private/settings'.split(' ')]
    const broker = spawn(process.execPath, args, { cwd: folder })
    onTestFinished(() => void broker.kill('SIGKILL'))
    let output = ''
    for (const stream of [broker.stdout, broker.stderr]) stream.on('data', text => (output += text))
    await expect.poll(() => output, { timeout: 50_000 }).toContain('"event":"ready"')
  })

  test('says how to create a data folder that the owner of the backup may not create', async () => {
    const { folder, loggerhead } = await prepare()
    const remedy = `install -d -o ${USER} -m 700 ${folder}/data`
    expect(loggerhead('restore service/monday -d data').stderr).toContain(remedy)
    execFileSync('sh', ['-c', remedy])
    expect(loggerhead('restore service/monday -d data').status).toBe(0)
  })

  test("restores through no link into root's folder", async () => {
    const { folder, loggerhead } = await prepare()
    await symlink(`${folder}/private`, `${folder}/service/linked`)
    await mkdir(`${folder}/service/data`)
    await symlink(`${folder}/private/nologin`, `${folder}/service/data/.lock`)
    give(`${folder}/service`)
    await symlink('service', `${folder}/alias`)
    for (const target of ['alias/linked', 'service/data']) loggerhead(`restore service/monday -d ${target}`)
    expect([readdirSync(`${folder}/private`), statSync(`${folder}/private`).uid]).toEqual([[], 0])
  })

  test("creates no file in root's folder through a link in the place of the lock", async () => {
    const { folder, loggerhead } = await prepare()
    await rm(`${folder}/service/old/.lock`)
    await symlink(`${folder}/private/nologin`, `${folder}/service/old/.lock`)
    give(`${folder}/service`)
    for (const line of [
      'repair service/old --copy',
      'cluster recover --yes --data service/old',
      'check service/old',
      'kv check service/old',
      'dump service/old',
      'import --undo service/old',
      'status -d service/old',
      'stop -d service/old',
      'start -d service/old --port 0 --http-port 0',
      'start -d service/old --port 0 --detach',
      'start -d service/old --port 0 --nodes 2',
      'etcd --data-dir service/old',
      'run -d service/old -- true',
    ]) {
      const { stderr } = loggerhead(line)
      expect([readdirSync(`${folder}/private`), stderr], line).toEqual([
        [],
        expect.stringContaining('running as'),
      ])
    }
  })

  test("follows the broker's user into a folder of root that is open to a group", async () => {
    const { folder, loggerhead } = await prepare()
    await rename(`${folder}/service/old`, `${folder}/shared`)
    execFileSync('sh', ['-c', `chown 0:${USER} shared && chmod 770 shared`], { cwd: folder })
    expect(loggerhead('repair shared --copy').status).toBe(0)
    expect([...ownersIn(`${folder}/shared`)].filter(one => one.startsWith('0:'))).toEqual([])
  })

  test('says so if the owner of a folder cannot reach it', async () => {
    const { folder, loggerhead } = await prepare()
    await rename(`${folder}/service/monday`, `${folder}/private/monday`)
    expect(loggerhead('check private/monday').stderr).toMatch(
      /a parent directory is not accessible.*--as-root/,
    )
    expect(loggerhead('check private/monday --as-root').status).toBe(0)
  })

  test("does not advise to give root's own data folder to the owner of the folder above it", async () => {
    const { folder, loggerhead } = await prepare()
    execFileSync('chown', ['-R', '0', `${folder}/service/old`])
    expect(loggerhead('check service/old').stderr).toMatch(
      /^[^\n]*old is not accessible to that user.*--as-root\n$/,
    )
    expect(loggerhead('check service/old --as-root').status).toBe(0)
  })

  test("does not leave root's home folder to the command of run, which could not use it", async () => {
    const { loggerhead } = await prepare()
    const home = (flags: string) => loggerhead(`run ${flags} -- printenv HOME`).stdout
    expect(home('-d service/old')).not.toBe(`${process.env.HOME}\n`)
    expect(home('-d service/new')).toBe(`${process.env.HOME}\n`)
  })

  test("lets the broker's user read the logins of kafka-storage, but runs a new broker itself", async () => {
    const { folder, loggerhead } = await prepare()
    await writeFile(`${folder}/private/settings`, `log.dirs=${folder}/service/new`)
    const user = '--add-scram SCRAM-SHA-512=[name=admin,password=secret]'
    expect(loggerhead(`kafka-tool kafka-storage format -c private/settings ${user}`).status).toBe(0)
    expect(ownersIn(`${folder}/service/new`)).toEqual(new Set([`${USER}:true`]))
    expect(loggerhead('start --detach --port 0 --http-port 0 -d service/own').status).toBe(0)
    expect(loggerhead('stop -d service/own')).toMatchObject({ status: 0, stderr: '' })
    expect(statSync(`${folder}/service/own/meta.properties`).uid).toBe(0)
  })

  test("backs up root's files only with --as-root", async () => {
    const { folder, loggerhead } = await prepare()
    await rename(`${folder}/service/old`, `${folder}/private/data`)
    await symlink(`${folder}/private/data`, `${folder}/service/old`)
    expect(loggerhead('backup service/loot -d service/old')).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/cannot run as user id 10001.*is not accessible to that user.*--as-root/),
    })
    await rm(`${folder}/service/loot`, { recursive: true, force: true })
    expect(loggerhead('backup service/loot -d service/old --as-root').status).toBe(0)
  })
})
