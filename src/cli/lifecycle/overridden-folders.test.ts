import { expect, test } from 'vitest'
import { replaceFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { loadConfig } from '../../settings/load.ts'
import { requireNoHiddenFolder } from './overridden-folders.ts'

const files = [{ path: 'server.properties', text: 'log.dirs=/a,/b' }]
const env = { KAFKA_LOG_DIRS: '/unit' }

async function check(used: readonly string[], sources: object = { files, env }): Promise<void> {
  const disk = new MemoryDisk({ folders: ['/a', '/b', '/unit'] })
  for (const folder of used) await replaceFile(disk, `${folder}/meta.properties`, Buffer.from('version=1'))
  await requireNoHiddenFolder(disk, loadConfig(sources), sources)
}

test('a broker does not start empty because a variable hides the directory with its data', async () => {
  await expect(check(['/b'])).rejects.toThrow(/^KAFKA_LOG_DIRS .* server\.properties.* \/b/)
})

test('a broker starts if it has data of its own, if nothing is hidden, or if an option says so', async () => {
  const flags = [{ name: 'log.dirs', text: '/unit', flag: '--data' }]
  await expect(check(['/b', '/unit'])).resolves.toBeUndefined()
  const inImage = { ...env, LOGGERHEAD_CONTAINER: 'true' }
  await expect(check(['/b'], { files, env: inImage })).resolves.toBeUndefined()
  await expect(check([])).resolves.toBeUndefined()
  await expect(check(['/b'], { files, env, flags })).resolves.toBeUndefined()
})
