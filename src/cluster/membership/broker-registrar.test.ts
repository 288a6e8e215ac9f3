import { expect, test } from 'vitest'
import { openOneNode } from '../../../test/support/fixtures/one-node.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'

test('a broker registers its addresses in the metadata, and again only if they have changed', async () => {
  let disk = new MemoryDisk({ folders: ['/a', '/b'] })
  const startOn = async (host: string) => {
    const listeners = [{ name: 'PLAINTEXT', host, port: 9092, securityProtocol: 'PLAINTEXT' }]
    const node = await openOneNode(disk, {
      registration: {
        listeners,
        rack: null,
        host: 'here',
        roles: 3,
        name: '',
        settings: [],
        store: '',
        isSeparate: false,
      },
    })
    disk = node.disk.crash()
    const { metadata, metadataLog } = node.cluster
    return { host: metadata.findBroker(1)?.listeners[0]?.host, records: metadataLog.endOffset }
  }
  expect(await startOn('one.example')).toEqual({ host: 'one.example', records: 2 })
  expect(await startOn('one.example')).toEqual({ host: 'one.example', records: 2 })
  expect(await startOn('two.example')).toEqual({ host: 'two.example', records: 3 })
})
