import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { openOneNode } from '../../test/support/fixtures/one-node.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { KeySealer } from '../security/sealed-key.ts'
import { CertificateRecords } from './certificate-records.ts'

const key = { passphraseId: '01020304', salt: 'c2FsdA==', ciphertext: 'a2V5' }
const record = { refused: { 'a.example': 'größer\n"no"' }, failures: 2, problem: undefined }

async function open(disk = new MemoryDisk({ folders: ['/a', '/b'] })) {
  const { cluster } = await openOneNode(disk)
  return { disk, records: new CertificateRecords(cluster, new KeySealer([], new SeededRandom(1))) }
}

test('records and their removal survive a power cut', async () => {
  const { disk, records } = await open()
  await records.replace('acme', undefined, record)
  await records.replace('acme https://a', undefined, { key })
  await records.replace('acme https://b', undefined, { key })
  await records.replace('acme https://a', { key }, null)
  const after = (await open(disk.crash())).records
  expect([after.names, after.read('acme')]).toEqual([['acme', 'acme https://b'], record])
  expect(after.keysOf('acme https://b')).toEqual([key])
  await after.replace('acme', record, null)
})

test('a record is replaced only if it is still as the caller has read it', async () => {
  const { records } = await open()
  const racing = [3, 4].map(failures => records.replace('acme', undefined, { ...record, failures }))
  await expect(racing[1]).rejects.toThrow('the certificates were changed concurrently')
  expect(records.read('acme')).toEqual(await racing[0])
})
