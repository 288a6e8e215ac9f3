import { existsSync } from 'node:fs'
import { afterEach, expect, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { validateLocalPath } from '../base/local-path.ts'
import { writePrivateFile } from '../base/node/private-file.ts'
import { createBroker, createCluster } from '../index.ts'
import { openStore } from '../store.ts'

const URL = 's3://ann:secret@backups/kafka'
const PROBLEM = 's3:// URLs are not supported here: specify a local path'

afterEach(() => expect(existsSync('s3:')).toBe(false))

test.each([
  ['backup URL --keep 3', '<dir>'],
  ['restore monday URL', '<backup>'],
  ['restore monday --data one,URL', '--data <dir>'],
  ['import --undo URL', '<dir>'],
  ['check URL', '<dir>'],
  ['start --data URL', '--data <dir>'],
  ['start --detach --log-file URL', '--log-file <file>'],
  ['run --data URL -- true', '--data <dir>'],
  ['kv restore URL', '<file>'],
  ['remote restore file:///store --kv-file URL', '--kv-file <file>'],
  ['schema import URL', '<file>'],
])('%s is refused before anything is written', async (line, name) => {
  const { code, notes } = await runCommand(line.replace('URL', URL).split(' '))
  expect([code, notes]).toEqual([2, [`${name}: ${PROBLEM}`]])
})

test('a backup of a data directory to a bucket is refused, and does not become a local folder', async () => {
  const dataDir = await temporaryFolder()
  await (await createBroker({ dataDir })).close()
  const { code, notes } = await runCommand(['backup', 's3://backups/kafka', '--data', dataDir])
  expect([code, notes]).toEqual([2, [`<dir>: ${PROBLEM}`]])
})

test('kv snapshot save refuses a URL before it connects', async () => {
  const notes = [`Error: <file>: ${PROBLEM}`]
  expect(await runCommand(['kv', 'snapshot', 'save', URL])).toMatchObject({ code: 1, notes })
})

test.each([
  ['createBroker', () => createBroker({ dataDir: URL })],
  ['createCluster', () => createCluster({ dataDir: URL })],
  ['openStore', () => openStore(URL)],
  ['writePrivateFile', () => writePrivateFile(URL, '')],
])('%s rejects a URL', async (_, open) => {
  await expect(open()).rejects.toThrow(PROBLEM)
})

test('tells URLs from paths that contain a colon', () => {
  const urls = [
    'gs://b',
    'HTTPS://host/a',
    'file:///data',
    'file:/data',
    's3:/joined',
    'git+ssh://host',
    'ann@host:/backups',
    'ann@host:backups',
  ]
  const paths = [
    'C:/data',
    'c:\\data',
    './s3://b',
    '/backups/12:00/a',
    '2027-01-01T12:/a',
    'monday:noon',
    'kafka@12:00',
  ]
  expect([...urls, ...paths].filter(validateLocalPath)).toEqual(urls)
})
