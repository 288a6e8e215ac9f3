import { describe, expect, test } from 'vitest'
import { contentsOf } from '../../../test/support/checkers/folder-contents.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { crashEverywhere } from '../../../test/support/harness/crash-everywhere.ts'
import { type Disk, LockedError, readWhole, replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { writeCheckpoint } from './checkpoint.ts'
import {
  DataFolderError,
  openDataFolders,
  requireIdentity,
  storeCluster,
  writeIdentity,
} from './data-folder.ts'

const META = '/data/meta.properties'

interface Wanted {
  nodeId?: number
  clusterId?: string
  clusterIdOrigin?: string
  newClusterId?: string
}

function openAll(disk: Disk, roots: readonly string[], wanted: Wanted = {}) {
  const options = { random: new SeededRandom(1), logger: silentLogger, holder: 'node 1' }
  return openDataFolders(disk, roots, { nodeId: 1, clusterId: undefined, ...options, ...wanted })
}

async function open(disk: Disk, more: Wanted = {}) {
  const [folder] = await openAll(disk, ['/data'], more)
  return folder!
}

test('all folders get the same cluster UUID, whenever the power fails while it is replaced', async () => {
  const roots = ['/a', '/b', '/c']
  const store = async (disk: MemoryDisk, clusterUuid: string) => {
    const folders = await openAll(disk, roots, { clusterId: 'c' })
    await storeCluster(disk, folders, { clusterId: 'c', clusterUuid })
    return disk
  }
  await crashEverywhere(
    async () => (await store(new MemoryDisk(), 'old')).crash(),
    disk => store(disk, 'new'),
    async disk => {
      const [first, ...others] = (await openAll(disk, roots)).map(({ identity }) => identity.clusterUuid)
      expect(first).toMatch(/old|new/)
      expect(others).toEqual([first, first])
      for (const root of roots) {
        const text = String(await readWhole(disk, `${root}/meta.properties`))
        expect(text.match(/old|new/g)).toEqual([first])
      }
    },
  )
})

test('a power cut cannot remove a folder that a killed start has created', async () => {
  const first = new MemoryDisk()
  let disk = first
  first.beforeChange = ({ kind }) => {
    if (kind === 'syncDirectory') disk = first.kill()
  }
  await expect(openAll(first, ['/var/data'])).rejects.toThrow()
  const [folder] = await openAll(disk, ['/var/data'])
  expect(await requireIdentity(disk.crash(), '/var/data')).toMatchObject(folder!.identity)
})

test('a new folder may be below one that the broker cannot read', async () => {
  const disk = new MemoryDisk({ folders: ['/srv/app'] })
  disk.fail({ on: 'syncDirectory', path: /^\/srv$/, code: 'EACCES', times: Infinity })
  await openAll(disk, ['/srv/app/data'])
  await requireIdentity(disk.crash(), '/srv/app/data')
})

test('a new folder gets an identity, and keeps it', async () => {
  const disk = new MemoryDisk()
  const first = await open(disk)
  await first.lock.release()
  expect(first.identity).toMatchObject({ nodeId: 1, clusterId: expect.stringMatching(/^[\w-]{22}$/) })
  expect((await open(disk)).identity).toEqual(first.identity)
})

test('a folder that Apache Kafka has only formatted is to be emptied, and a used one to be imported', async () => {
  const disk = new MemoryDisk()
  await disk.makeDirectory('/data')
  await replaceFile(disk, '/data/meta.properties', Buffer.from('version=1\nnode.id=1\ncluster.id=c\n'))
  await replaceFile(disk, '/data/bootstrap.checkpoint', Buffer.alloc(1))
  await expect(open(disk)).rejects.toThrow('needs no format step: empty the directory')
  await disk.makeDirectory('/data/__cluster_metadata-0')
  await replaceFile(disk, '/data/__cluster_metadata-0/00000000000000000000.log', Buffer.alloc(1))
  await expect(open(disk)).rejects.toThrow('`loggerhead import /data` to import it')
})

test('the folder of a whole cluster is refused with the name of the folder of a broker', async () => {
  const disk = new MemoryDisk()
  await openAll(disk, ['/cluster/1'])
  await expect(requireIdentity(disk, '/cluster')).rejects.toThrow('specify one of them, such as /cluster/1.')
})

test('a cluster id with padding is written as Kafka writes it, and can be read again', async () => {
  const disk = new MemoryDisk()
  const clusterId = 'B3lQc2gyQlNKRzh5TUpTRw=='
  await (await open(disk, { clusterId })).lock.release()
  expect((await readWhole(disk, META)).toString()).toContain('cluster.id=B3lQc2gyQlNKRzh5TUpTRw\\=\\=\n')
  expect((await open(disk, { clusterId })).identity).toMatchObject({ clusterId })
})

test('the cluster id of a new folder can change until the broker has joined its cluster', async () => {
  const disk = new MemoryDisk()
  const newcomer = await open(disk, { newClusterId: 'first' })
  expect(newcomer.identity).toMatchObject({ clusterId: 'first', isProvisional: true })
  await newcomer.lock.release()
  const [again] = await openAll(disk, ['/data'], { newClusterId: 'second' })
  const { clusterId, directoryId } = again!.identity
  expect([clusterId, directoryId]).toEqual(['second', newcomer.identity.directoryId])
  await again!.lock.release()

  // The broker has stopped before all of its folders knew the final id.
  await writeIdentity(disk, '/data', { clusterId: 'joined', nodeId: 1, directoryId })
  const folders = await openAll(disk, ['/added', '/data'], { newClusterId: 'third' })
  expect(folders.map(({ identity }) => identity.clusterId)).toEqual(['joined', 'joined'])
  expect(folders[0]!.identity.isProvisional).toBeUndefined()
  const [named] = await openAll(new MemoryDisk(), ['/data'], { clusterId: 'given', newClusterId: 'second' })
  expect(named!.identity).toEqual({ clusterId: 'given', nodeId: 1, directoryId: expect.anything() })
})

test('an id of a new folder never begins with a dash, because it is used on command lines', async () => {
  const random = new SeededRandom(1)
  for (let round = 0; round < 200; round++) {
    const options = { nodeId: 1, clusterId: undefined, holder: 'node 1', random, logger: silentLogger }
    const [folder] = await openDataFolders(new MemoryDisk(), ['/data'], options)
    const { clusterId, directoryId } = folder!.identity
    expect([clusterId, directoryId].filter(id => id.startsWith('-'))).toEqual([])
  }
})

test('the identity survives a power cut as soon as the folder is open', async () => {
  const disk = new MemoryDisk()
  const { identity } = await open(disk)
  expect((await open(disk.crash())).identity).toEqual(identity)
})

test('a folder in use is refused with the name of its holder', async () => {
  const disk = new MemoryDisk()
  const first = await open(disk)
  await expect(open(disk)).rejects.toThrow(LockedError)
  await expect(open(disk)).rejects.toThrow('/data is in use by node 1')
  await first.lock.release()
  await (await open(disk)).lock.release()
})

describe('a folder is refused, and stays unlocked, when', () => {
  async function refusal(disk: MemoryDisk, more = {}): Promise<string> {
    const error = await open(disk, more).catch((reason: Error) => reason)
    expect(error).toBeInstanceOf(DataFolderError)
    await (await disk.lock('/data', 'the next one')).release()
    return (error as Error).message
  }

  async function folder(edit: (text: string) => string): Promise<MemoryDisk> {
    const disk = new MemoryDisk()
    await (await open(disk)).lock.release()
    await replaceFile(disk, META, Buffer.from(edit((await readWhole(disk, META)).toString())))
    return disk
  }

  test('it belongs to another node', async () => {
    expect(await refusal(await folder(text => text), { nodeId: 7 })).toMatch(
      /belongs to node 1, but node.id is 7/,
    )
  })

  test('it belongs to another cluster', async () => {
    const wanted = { clusterId: 'other', clusterIdOrigin: 'CLUSTER_ID' }
    expect(await refusal(await folder(text => text), wanted)).toMatch(
      /belongs to cluster .*, not to other\. Remove the setting loggerhead\.cluster\.id \(CLUSTER_ID\)/,
    )
  })

  test('Kafka wrote it', async () => {
    const disk = await folder(text => text.replace(/loggerhead.*\n/, ''))
    expect(await refusal(disk)).toMatch(
      /written by Apache Kafka.*`loggerhead import \/data`.*empty directory/,
    )
  })

  test.each([
    ['loggerhead.format.version=1', 'loggerhead.format.version=2'],
    ['\nversion=1', '\nversion=3'],
  ])('its version is unknown: %s', async (from, to) => {
    expect(await refusal(await folder(text => text.replace(from, to)))).toMatch(/format version/)
  })

  test('it has partitions, and no file says who wrote them', async () => {
    const disk = new MemoryDisk({ folders: ['/data/orders-0'] })
    await replaceFile(disk, '/data/orders-0/00000000000000000000.log', Buffer.from('records'))
    const before = await contentsOf(disk, '/data')
    await expect(open(disk)).rejects.toThrow(/contains partitions.*`loggerhead import \/data`/)
    expect(await contentsOf(disk, '/data')).toEqual(before) // not even a lock file was created
    await replaceFile(disk, META, Buffer.from('cluster.id=cut off he'))
    expect(await refusal(disk)).toMatch(/no complete meta.properties/)
  })

  test('it has data of Loggerhead, but a meta.properties of Kafka', async () => {
    const disk = await folder(text => text.replace(/loggerhead.*\n/, ''))
    await writeCheckpoint(disk, '/data', { sequence: 1, isClean: true, replicas: [] })
    expect(await refusal(disk)).toMatch(/Remove that file and start again/)
  })

  test('it has lost its identity, and its old checkpoint has no copy', async () => {
    const disk = await folder(() => '')
    await writeCheckpoint(disk, '/data', { sequence: 1, isClean: true, replicas: [] })
    expect(await refusal(disk)).toMatch(/written by Loggerhead, but its meta.properties is corrupt/)
  })
})

test.each([
  ['is missing', undefined],
  ['is empty', 0],
  ['ends in the directory id', 40],
  ['lacks its last line', -10],
])('an identity is restored from the checkpoint when meta.properties %s', async (_, end) => {
  const disk = new MemoryDisk()
  const { identity, lock } = await open(disk)
  await lock.release()
  await writeCheckpoint(disk, '/data', { sequence: 1, isClean: true, identity, replicas: [] })
  const whole = await readWhole(disk, META)
  if (end === undefined) await disk.remove(META)
  else await replaceFile(disk, META, whole.subarray(0, end))
  const again = await open(disk)
  expect(again.identity).toEqual(identity)
  expect(await readWhole(disk.crash(), META)).toEqual(whole)
})

test('an empty meta.properties in a folder without data is replaced', async () => {
  const disk = new MemoryDisk({ folders: ['/data'] })
  await replaceFile(disk, META, Buffer.alloc(0))
  expect((await open(disk)).identity.nodeId).toBe(1)
})

describe('with several folders', () => {
  async function used(disk: MemoryDisk, root: string, wanted: Wanted = {}) {
    const [folder] = await openAll(disk, [root], wanted)
    await folder!.lock.release()
    return folder!.identity
  }

  test.each([
    ['first', ['/new', '/data']],
    ['last', ['/data', '/new']],
  ])('a new one joins the cluster of the others when it is listed %s', async (_, roots) => {
    const disk = new MemoryDisk()
    const { clusterId } = await used(disk, '/data')
    const folders = await openAll(disk, roots)
    expect(folders.map(({ identity }) => identity.clusterId)).toEqual([clusterId, clusterId])
    for (const { lock } of folders) await lock.release()
    await openAll(disk, roots.toReversed())
  })

  test('two of different clusters are refused, and a new one with them stays new', async () => {
    const disk = new MemoryDisk({ folders: ['/new'] })
    await used(disk, '/a', { clusterId: 'one' })
    await used(disk, '/b', { clusterId: 'two' })
    await expect(openAll(disk, ['/new', '/a', '/b'])).rejects.toThrow(
      '/a belongs to cluster one (no UUID), and /b to cluster two (no UUID)',
    )
    expect(await disk.list('/new')).toEqual([])
  })

  test('a copy of another is refused', async () => {
    const disk = new MemoryDisk({ folders: ['/copy'] })
    await used(disk, '/data')
    await replaceFile(disk, '/copy/meta.properties', await readWhole(disk, META))
    await expect(openAll(disk, ['/data', '/copy'])).rejects.toThrow(
      /\/data and \/copy are the same directory/,
    )
  })
})
