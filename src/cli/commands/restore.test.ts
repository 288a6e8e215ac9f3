/**
 * Runs `loggerhead restore` on real folders. `backup/restore/restore-folders.test.ts` has the clusters.
 *
 * @module-tag system
 */
import { globSync, readFileSync, statSync } from 'node:fs'
import { cp, mkdir, readFile, rm, symlink, truncate, writeFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { createBroker, createCluster } from '../../index.ts'

const SEGMENT = 'fruit-0/00000000000000000000.log'
const loggerhead = (line: string) => runCommand(line.split(' '))

async function succeed(line: string): Promise<string[]> {
  const { code, notes, lines } = await loggerhead(line)
  expect(code, notes.join('\n')).toBe(0)
  return lines
}

async function expectRefusal(line: string, reason: RegExp): Promise<void> {
  const { code, notes } = await loggerhead(line)
  expect([code, notes.join('\n')]).toEqual([1, expect.stringMatching(reason)])
}

function filesIn(folder: string) {
  const paths = globSync(`${folder}/**/{*,.*}`).filter(path => statSync(path).isFile())
  return paths.sort().map(path => [path, readFileSync(path).toString('base64')])
}

/** Returns a folder in which `monday` is the backup of a broker with one record, and `old` its data. */
async function backedUp(): Promise<string> {
  const folder = await temporaryFolder()
  await using broker = await createBroker({ dataDir: `${folder}/old`, topics: ['fruit'] })
  await runCommand(['produce', 'fruit', '-b', broker.address], { input: 'apples\n' })
  await succeed(`backup ${folder}/monday --data ${folder}/old`)
  return folder
}

async function fruitIn(dataDir: string): Promise<string[]> {
  await using broker = await createBroker({ dataDir })
  return await succeed(`consume fruit --exit -b ${broker.address}`)
}

describe('records that retention would delete after the start', () => {
  const OLD = { value: 'apples', timestamp: 1_000 }
  const config = { 'log.retention.check.interval.ms': 10 }

  test('require a choice, and stay with --expired keep', async () => {
    const folder = await temporaryFolder()
    const topics = ['fruit', 'nuts']
    await using broker = await createBroker({ dataDir: `${folder}/old`, topics })
    await broker.produce('fruit', [OLD])
    await broker.produce('nuts', [OLD, { value: 'keeps its segment' }])
    await succeed(`backup ${folder}/monday --data ${folder}/old`)
    const line = `restore ${folder}/monday --data ${folder}/new`
    await expectRefusal(line, /would immediately delete records of fruit \(retention.ms=604800000\): add/)
    const notes = [expect.stringContaining('requires a choice')]
    expect(await loggerhead(`${line} --dry-run`)).toMatchObject({ code: 0, notes })
    expect(await loggerhead(`${line} --dry-run --set log.retention.hours=-1`)).toMatchObject({ notes: [] })
    expect(filesIn(`${folder}/new`)).toEqual([])

    await succeed(`${line} --expired keep`)
    expect((await succeed(`${line} --expired keep`))[0]).toContain('already been restored')
    await using kept = await createBroker({ dataDir: `${folder}/new`, config })
    await kept.createTopic('bread')
    await kept.produce('bread', [OLD])
    await expect.poll(() => kept.records('bread')).toEqual([])
    expect(await kept.records('fruit')).toMatchObject([{ value: 'apples' }])

    await succeed(`${line}2 --expired delete`)
    await using emptied = await createBroker({ dataDir: `${folder}/new2`, config })
    await expect.poll(() => emptied.records('fruit')).toEqual([])
  })

  test('stay in a cluster too', async () => {
    const folder = await temporaryFolder()
    await using cluster = await createCluster({ dataDir: `${folder}/old`, dev: true, topics: ['fruit'] })
    await cluster.produce('fruit', [OLD])
    await succeed(`backup ${folder}/monday --data ${folder}/old/2`)
    const line = `restore ${folder}/monday --data ${folder}/new --nodes 3`
    await expectRefusal(line, /--expired keep/)
    await succeed(`${line} --expired keep`)
    await using kept = await createCluster({ dataDir: `${folder}/new`, dev: true, config })
    expect((await succeed(`config get topic fruit -b ${kept.brokers}`)).join()).toMatch(/retention.ms +-1/)
    expect(await kept.records('fruit')).toMatchObject([{ value: 'apples' }])
  })
})

test('shows the plan, restores a broker, and leaves the backup as it is', async () => {
  const folder = await backedUp()
  const [before, line] = [filesIn(`${folder}/monday`), `restore ${folder}/monday --data ${folder}/new`]
  expect((await succeed(`${line} --dry-run`)).join('\n')).toMatch(
    /monday \(broker 1, 20.*new is restored from its backup/s,
  )
  expect(filesIn(`${folder}/new`)).toEqual([])

  expect(JSON.parse((await succeed(`${line} --json`)).join())).toMatchObject({ restored: true, topics: 1 })
  expect((await succeed(line))[0]).toContain('already been restored')
  expect(await fruitIn(`${folder}/new`)).toEqual(['apples'])
  expect(filesIn(`${folder}/monday`)).toEqual(before)
  await expectRefusal(line, /new is not empty, and a restore never overwrites data/)
})

test('changes no folder that has data, that a broker uses, or that overlaps the backup', async () => {
  const folder = await backedUp()
  const before = filesIn(folder)
  await expectRefusal(`restore ${folder}/monday --data ${folder}/old`, /old is not empty/)
  await expectRefusal(`restore ${folder}/monday --data ${folder}/monday/new`, /overlaps the backup/)
  await expectRefusal(`restore ${folder}/monday --data ${folder}/a,${folder}/b`, /has 1 log directory/)
  await expectRefusal(`restore ${folder}/monday --data ${folder}/a --set node.id=2`, /set node.id=1/)
  expect(filesIn(folder)).toEqual(before)
  await using _ = await createBroker({ dataDir: `${folder}/old` })
  await expectRefusal(`restore ${folder}/monday --data ${folder}/old`, /old is in use/)
  await expectRefusal(`restore ${folder}/old --data ${folder}/new`, /in use .* so it is not a backup/)
})

test('refuses a backup that is unfinished, incomplete, damaged or of a newer version', async () => {
  const folder = await backedUp()
  const copy = `${folder}/copy`
  const edit = async (name: string, change: (text: string) => string) =>
    writeFile(`${copy}/${name}`, change(await readFile(`${copy}/${name}`, 'latin1')), 'latin1')
  const harms: [() => Promise<unknown>, RegExp][] = [
    [() => writeFile(`${copy}/backup-incomplete`, ''), /unfinished backup/],
    [() => rm(`${copy}/loggerhead-checkpoint`), /incomplete/],
    [() => rm(`${copy}/fruit-0`, { recursive: true }), /fruit-0 is corrupt.*missing/],
    [() => rm(`${copy}/${SEGMENT}`), /fruit-0.* is corrupt/],
    [() => truncate(`${copy}/${SEGMENT}`, 0), /fruit-0.* is corrupt/],
    [() => edit(SEGMENT, text => text.replace('apples', 'maples')), /log is corrupt.*--partial/s],
    [() => edit('meta.properties', text => text.replace(/(format.*=)1/, '$19')), /has format version 9/],
    [() => rm(`${copy}/__cluster_metadata-0`, { recursive: true }), /__cluster_metadata-0/],
  ]
  for (const [harm, reason] of harms) {
    await rm(copy, { recursive: true, force: true })
    await cp(`${folder}/monday`, copy, { recursive: true })
    await harm()
    await expectRefusal(`restore ${copy} --data ${folder}/new`, reason)
    expect(filesIn(`${folder}/new`)).toEqual([])
  }
})

test('refuses a backup with a link, through which root would give any file to the broker', async () => {
  const folder = await backedUp()
  await writeFile(`${folder}/secret`, 'only for root')
  await symlink(`${folder}/secret`, `${folder}/monday/fruit-0/notes`)
  await expectRefusal(`restore ${folder}/monday --data ${folder}/new --partial`, /notes is a symbolic link/)
  expect(filesIn(`${folder}/new`)).toEqual([])
})

test.each(['.lock-holder', 'restore-incomplete.tmp'])(
  'writes through no link with the name %s',
  async name => {
    const folder = await backedUp()
    await writeFile(`${folder}/other`, 'precious')
    await mkdir(`${folder}/new`)
    await symlink(`${folder}/other`, `${folder}/new/${name}`)
    await loggerhead(`restore ${folder}/monday --data ${folder}/new`)
    expect(await readFile(`${folder}/other`, 'utf8')).toBe('precious')
  },
)

test('--partial restores the intact partitions of a damaged backup', async () => {
  const folder = await temporaryFolder()
  {
    await using cluster = await createCluster({ dataDir: `${folder}/old`, dev: true })
    for (const topic of ['fruit', 'nuts']) await cluster.produce(topic, [{ value: topic }])
    await succeed(`backup ${folder}/monday --data ${folder}/old/1`)
  }
  await writeFile(`${folder}/monday/${SEGMENT}`, 'rot'.repeat(10), { flag: 'r+' })
  await succeed(`restore ${folder}/monday --data ${folder}/new --nodes 3 --partial`)
  const cut = await succeed(`repair ${folder}/new/1 --topic-partition fruit-0 --cut-at 0 --json`)
  expect(JSON.parse(cut[0]!)).toMatchObject({ isRefilled: false })
  await using cluster = await createCluster({ dataDir: `${folder}/new`, dev: true })
  await succeed(`cluster health --exit-when-healthy --timeout 40 -b ${cluster.brokers[0]}`)
  expect(await cluster.records('nuts')).toMatchObject([{ value: 'nuts' }])
  expect(await cluster.records('fruit')).toEqual([])
})

test('refuses to choose between backups of different clusters, or two that are named', async () => {
  const [first, second] = [await backedUp(), await backedUp()]
  await succeed(`backup ${first}/tuesday --data ${first}/old`)
  const target = `--data ${first}/new`
  await expectRefusal(`restore ${first}/monday ${second}/monday ${target}`, /come from different clusters/)
  await expectRefusal(`restore ${first}/monday ${first}/tuesday ${target}`, /both backups of broker 1/)
})

test('restores a backup of an early version, which has no manifest', async () => {
  const folder = await backedUp()
  await rm(`${folder}/monday/backup-manifest`)
  await succeed(`restore ${folder}/monday --data ${folder}/new`)
  expect(await fruitIn(`${folder}/new`)).toEqual(['apples'])
})

test('needs none of the secrets and key files that the settings name', async () => {
  const folder = await backedUp()
  const settings = `log.dirs=${folder}/new\nlisteners=SSL://:9092\nssl.keystore.location=/nowhere\n`
  await writeFile(`${folder}/server.properties`, settings)
  await succeed(`restore ${folder}/monday --config ${folder}/server.properties`)
  expect(await fruitIn(`${folder}/new`)).toEqual(['apples'])
})

test('says how the backup of a single broker becomes a cluster with --nodes', async () => {
  const folder = await backedUp()
  const lines = await succeed(`restore ${folder}/monday --data ${folder}/new --nodes 3`)
  expect(lines.join('\n')).toMatch(/1\. .*loggerhead start --nodes 3.*cluster balance --replicas 3/s)
})

test('does not guess which broker of a cluster a file without node.id is for', async () => {
  const folder = await temporaryFolder()
  {
    await using _ = await createCluster({ nodes: 2, dev: true, dataDir: `${folder}/old` })
    await succeed(`backup ${folder}/monday --data ${folder}/old/1`)
  }
  await writeFile(`${folder}/server.properties`, `log.dirs=${folder}/new`)
  const line = `restore ${folder}/monday --config ${folder}/server.properties`
  await expectRefusal(line, /server.properties has no node.id.*--set node.id=ID/)
  expect((await succeed(`${line} --set node.id=2`)).join()).toContain('needs no data from the backup')
  expect(filesIn(`${folder}/new`)).toEqual([])
})

describe('with more brokers than replicas', () => {
  test('refuses backups that cannot return to a common point, unless the user accepts that', async () => {
    const folder = await temporaryFolder()
    const topics = [{ name: 'fruit', partitions: 2, config: { 'cleanup.policy': 'compact' } }]
    const config = { 'default.replication.factor': 1 }
    await using cluster = await createCluster({
      nodes: 2,
      dev: true,
      config,
      dataDir: `${folder}/old`,
      topics,
    })
    for (const id of [1, 2]) {
      const records = [0, 1].map(partition => ({ key: 'a', value: `before ${id}`, partition }))
      await cluster.produce('fruit', records)
      await cluster.compact('fruit')
      await succeed(`backup ${folder}/monday/${id} --data ${folder}/old/${id}`)
    }
    const line = `restore ${folder}/monday --data ${folder}/new --nodes 2`
    await expectRefusal(line, /no common point in time, because fruit-. was compacted.*--partial/s)
    await succeed(`${line} --partial`)
  })

  test('needs the backups of all brokers, and restores them in one command', async () => {
    const folder = await temporaryFolder()
    const options = { nodes: 2, dev: true, config: { 'default.replication.factor': 1 } }
    {
      const topics = [{ name: 'fruit', partitions: 2 }]
      await using cluster = await createCluster({ ...options, dataDir: `${folder}/old`, topics })
      for (const partition of ['0', '1'])
        await runCommand(['produce', 'fruit', '-p', partition, '-b', cluster.brokers[0]!], {
          input: `${partition}\n`,
        })
      for (const id of [1, 2]) await succeed(`backup ${folder}/monday/${id} --data ${folder}/old/${id}`)
    }
    const target = `--data ${folder}/new --nodes 2`
    await expectRefusal(`restore ${folder}/monday/1 ${target}`, /no backup contains 1 partition.*fruit-/)
    await succeed(`restore ${folder}/monday ${target}`)
    await using cluster = await createCluster({ ...options, dataDir: `${folder}/new` })
    expect((await succeed(`consume fruit --exit -b ${cluster.brokers[0]}`)).sort()).toEqual(['0', '1'])
  })
})
