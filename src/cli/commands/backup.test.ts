/**
 * Runs scheduled backups, and reads what the metrics of the broker say of them.
 *
 * @module-tag system
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdir, rm, symlink, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand, runOnTerminal } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { readManifest, writeManifest } from '../../backup/backup-manifest.ts'
import { BackupSeries } from '../../backup/backup-series.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { createBroker, createCluster } from '../../index.ts'
import { requireIdentity, writeIdentity } from '../../storage/directory/data-folder.ts'
import { withDirectory } from '../../storage/directory/offline-directory.ts'
import { run } from '../main.ts'

const loggerhead = (line: string) => runCommand(line.split(' '))
const namesIn = (folder: string) => readdirSync(`${folder}/all/broker-1`).filter(name => name[0] !== '.')

async function scheduled(folder: string, keep: number) {
  const { code, lines, notes } = await loggerhead(
    `backup ${folder}/all --keep ${keep} -d ${folder}/data --json`,
  )
  return { code, notes, path: lines[0] && JSON.parse(lines[0]).directories[0] }
}

/** Starts a broker, and returns a function that reads its metrics of backups. */
async function open(folder: string, config = {}) {
  const { broker } = await startLiveBroker({ dataDir: `${folder}/data`, httpPort: 0, config })
  const read = async () => {
    const text = await (await fetch(`${broker.httpUrl}/metrics`)).text()
    const samples = text.matchAll(/^loggerhead_backup_(\w+) (\d+)$/gm)
    return Object.fromEntries(Array.from(samples, ([, name, value]) => [name, Number(value)]))
  }
  return { broker, read }
}

test('--keep deletes old backups and leftovers, and restore takes the newest of the rest', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  await mkdir(`${folder}/all/broker-1/2020-01-01T000000Z.partial`, { recursive: true })
  await mkdir(`${folder}/all/broker-1/notes`)
  const made = [await scheduled(folder, 2), await scheduled(folder, 2), await scheduled(folder, 2)]
  expect(made.map(({ path }) => existsSync(path))).toEqual([false, true, true])
  expect(namesIn(folder)).toEqual([
    expect.stringMatching(/^\d{4}-\d\d-\d\dT\d{6}Z$/),
    expect.anything(),
    'notes',
  ])
  const { lines } = await loggerhead(`restore ${folder}/all --data ${folder}/new --json`)
  expect(JSON.parse(lines[0]!).backups).toMatchObject([{ path: made[2]!.path }])
})

test.each(['backup-manifest', 'loggerhead-checkpoint'])(
  'restore skips a backup with a damaged %s only if a newer one is good',
  async file => {
    const folder = await temporaryFolder()
    await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
    const [oldest, middle, newest] = [
      await scheduled(folder, 3),
      await scheduled(folder, 3),
      await scheduled(folder, 3),
    ]
    const restore = () => loggerhead(`restore ${folder}/all --data ${folder}/new --dry-run --json`)
    await writeFile(`${oldest.path}/${file}`, 'rot')
    const { lines, notes } = await restore()
    expect(JSON.parse(lines[0]!).backups).toMatchObject([{ path: newest.path }])
    expect(notes.join()).toContain(`${oldest.path} is older, and cannot be read`)
    await writeFile(`${newest.path}/${file}`, 'rot')
    const refused = await restore()
    expect(refused.code).not.toBe(0)
    expect(refused.notes.join()).toContain(newest.path)
    expect(refused.lines.join()).not.toContain(middle.path)
  },
)

test('dump prints the files that a backup and a restore leave', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  const { path } = await scheduled(folder, 1)
  await loggerhead(`restore ${path} --data ${folder}/new`)
  const dump = async (file: string) => (await loggerhead(`dump ${file}`)).lines.join()
  expect(await dump(`${path}/backup-manifest`)).toContain('"problems":[]')
  expect(await dump(`${folder}/data/backup-status`)).toContain('"succeededAtMs":')
  expect(await dump(`${folder}/new/restored-from`)).not.toBe('')
})

test('neither damaged backups nor those of a broker that has begun again displace the last good one', async () => {
  const folder = await temporaryFolder()
  {
    await using broker = await createBroker({ dataDir: `${folder}/data` })
    await broker.produce('fruit', [{ value: 'apples' }])
  }
  const good = await scheduled(folder, 1)
  await writeFile(`${folder}/data/fruit-0/00000000000000000000.log`, 'rot', { flag: 'r+' })
  const bad = [await scheduled(folder, 1), await scheduled(folder, 1)]
  expect([good, ...bad].map(({ code, path }) => [code, existsSync(path)])).toEqual([
    [0, true],
    [1, false],
    [1, true],
  ])
  const chosen = await loggerhead(`restore ${folder}/all --data ${folder}/new --dry-run`)
  expect(chosen.lines[0]).toContain(good.path)
  expect(chosen.notes).toEqual([expect.stringContaining('is newer, but fruit-0 is corrupt')])

  await rm(`${folder}/data`, { recursive: true })
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  expect((await scheduled(folder, 1)).notes).toEqual([
    expect.stringContaining('that are unreadable or belong to an earlier cluster'),
  ])
  expect(existsSync(good.path)).toBe(true)
  expect((await loggerhead(`restore ${folder}/all --data ${folder}/new`)).notes[0]).toContain(
    'different clusters',
  )
})

test('backups of a stopped member of a cluster do not displace one from when it ran', async () => {
  const folder = await temporaryFolder()
  const line = `backup ${folder}/all --keep 1 -d ${folder}/data/1`
  {
    await using _ = await createCluster({ nodes: 2, dev: true, dataDir: `${folder}/data`, topics: ['fruit'] })
    expect((await loggerhead(line)).code).toBe(0)
  }
  const [good] = namesIn(folder)
  const { code, notes } = await loggerhead(line)
  expect([code, notes]).toEqual([1, [expect.stringContaining('the broker is stopped')]])
  const chosen = await loggerhead(`restore ${folder}/all --data ${folder}/new --dry-run`)
  expect(chosen.lines[0]).toContain(good)
  expect((await loggerhead(`backup ${folder}/by-hand -d ${folder}/data/1`)).code).toBe(0)
})

test('a broker that waits for its cluster after a lost disk makes no good backup, and spoils no series', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  const good = await scheduled(folder, 1)
  const disk = new NodeDisk()
  const { clusterUuid: _, ...identity } = await requireIdentity(disk, `${folder}/data`)
  await rm(`${folder}/data`, { recursive: true })
  await mkdir(`${folder}/data`)
  await writeIdentity(disk, `${folder}/data`, { ...identity, isProvisional: true })
  await withDirectory({ ...nodeWorld(), root: `${folder}/data`, identity }, directory => directory.start())

  expect(await scheduled(folder, 1)).toMatchObject({
    code: 1,
    notes: [expect.stringContaining('not joined')],
  })
  expect((await loggerhead(`restore ${folder}/all -d ${folder}/new --dry-run`)).lines[0]).toContain(good.path)
  expect(await loggerhead(`backup ${folder}/by-hand -d ${folder}/data`)).toMatchObject({
    code: 1,
    notes: [expect.stringContaining('it contains no metadata')],
  })
})

test('a link in the data folder does not make the command overwrite another file', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  await writeFile(`${folder}/other`, 'precious')
  await symlink(`${folder}/other`, `${folder}/data/backup-status.tmp`)
  expect((await scheduled(folder, 1)).code).toBe(0)
  expect(readFileSync(`${folder}/other`, 'utf8')).toBe('precious')
})

test('--every repeats the backup until it is interrupted', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  const { code, lines } = await runCommand(
    `backup ${folder}/all --keep 1 --every 1s -d ${folder}/data --json`.split(' '),
    {
      wrote: (sofar, interrupt) => sofar.split('\n').length > 2 && interrupt(),
    },
  )
  const [first, second] = lines.map(line => Date.parse(JSON.parse(line).since))
  expect([code, namesIn(folder).length]).toEqual([0, 1])
  expect(second! - first!).toBeGreaterThanOrEqual(1_000)
})

test('an interruption does not wait for a broker that gives no answer, and leaves nothing behind', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  const lock = await new NodeDisk().lock(`${folder}/data`, 'a broker that hangs')
  onTestFinished(() => lock.release())
  let interrupt = () => {}
  const onInterrupt = (callback: () => void) => {
    interrupt = callback
    return () => {}
  }
  const line = `backup ${folder}/all --keep 1 -d ${folder}/data`.split(' ')
  const ended = runOnTerminal(terminal => run(line, { ...terminal, onInterrupt }))
  const isAsking = () => existsSync(`${folder}/data/backup-request`)
  await expect.poll(isAsking, { timeout: 20_000 }).toBe(true)
  interrupt()
  await expect.poll(isAsking, { timeout: 10_000 }).toBe(false)
  expect([(await ended).notes, namesIn(folder)]).toEqual([['interrupted'], []])
})

test('a backup from a clock that was ahead neither hurries the schedule nor passes for the newest', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  const [disk, { path }] = [new NodeDisk(), await scheduled(folder, 3)]
  await writeManifest(disk, path, { timeMs: Date.now() + 86_400_000, isConsistent: true, problems: [] })
  const newest = (await readManifest(disk, (await scheduled(folder, 3)).path))!
  const series = new BackupSeries(disk, `${folder}/all`, await requireIdentity(disk, `${folder}/data`))
  expect(await series.findNewestMs(Date.now())).toBe(newest.timeMs)
  expect(await loggerhead(`restore ${folder}/all -d ${folder}/new`)).toMatchObject({
    code: 1,
    notes: [expect.stringContaining(`${path} is dated in the future`)],
  })
})

test('a backup from a clock that was ahead does not stay for ever', async () => {
  const folder = await temporaryFolder()
  await createBroker({ dataDir: `${folder}/data` }).then(broker => broker.close())
  const ahead = await scheduled(folder, 2)
  await writeManifest(new NodeDisk(), ahead.path, {
    timeMs: Date.now() + 86_400_000,
    isConsistent: true,
    problems: [],
  })
  const made = [ahead, await scheduled(folder, 2), await scheduled(folder, 2)]
  expect(made.map(({ path }) => existsSync(path))).toEqual([false, true, true])
})

test('the metrics show a schedule that fails, and the last good backup even after a restart', async () => {
  const folder = await temporaryFolder()
  const first = await open(folder)
  expect(await first.read()).toEqual({ scheduled: 0 })
  await writeFile(`${folder}/all`, 'not a folder')
  expect((await scheduled(folder, 1)).code).toBe(1)
  expect(await first.read()).toEqual({ scheduled: 1, age_seconds: expect.any(Number) })

  await rm(`${folder}/all`)
  const before = Math.floor(Date.now() / 1_000)
  expect((await scheduled(folder, 1)).code).toBe(0)
  const { last_success_timestamp_seconds } = await first.read()
  expect(last_success_timestamp_seconds).toBeGreaterThanOrEqual(before)
  await first.broker.close()
  expect(await (await open(folder)).read()).toMatchObject({ scheduled: 1, last_success_timestamp_seconds })
})

test('a backup by hand is no schedule, and the setting makes only the listed brokers expect one', async () => {
  const folder = await temporaryFolder()
  const other = await open(folder, { 'loggerhead.backup.brokers': '2' })
  await loggerhead(`backup ${folder}/monday -d ${folder}/data`)
  expect(await other.read()).toMatchObject({ scheduled: 0, age_seconds: expect.any(Number) })
  const listed = await open(await temporaryFolder(), { 'loggerhead.backup.brokers': '2,1' })
  expect(await listed.read()).toEqual({ scheduled: 1, age_seconds: expect.any(Number) })
})
