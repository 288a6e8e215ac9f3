import { expect, test } from 'vitest'
import { loadConfig } from '../load.ts'
import { validateObjectStorePath } from './object-store-checks.ts'

const load = (...lines: string[]) =>
  loadConfig({ files: [{ path: 'f', text: ['remote.log.storage.system.enable=true', ...lines].join('\n') }] })
const warningsOf = (...lines: string[]) =>
  load(...lines).notices.flatMap(({ level, text }) => (level === 'warn' && /remote/.test(text) ? text : []))

test("reads the settings of Aiven's plugin for S3, unless ours are given", () => {
  const config = load(
    'loggerhead.remote.region=ours',
    'rsm.config.storage.backend.class=io.aiven.kafka.tieredstorage.storage.s3.S3Storage',
    'rsm.config.storage.s3.bucket.name=history',
    'rsm.config.key.prefix=kafka/',
    'rsm.config.storage.s3.region=theirs',
    'rsm.config.storage.s3.endpoint.url=http://minio:9000',
    'rsm.config.storage.s3.path.style.access.enabled=true',
    'rsm.config.storage.aws.access.key.id=id',
    'rsm.config.storage.aws.secret.access.key=secret',
  )
  expect(Object.fromEntries([...config.given].map(([name, { text }]) => [name, text]))).toEqual({
    'remote.log.storage.system.enable': 'true',
    'loggerhead.remote.url': 's3://history/kafka/',
    'loggerhead.remote.region': 'ours',
    'loggerhead.remote.endpoint': 'http://minio:9000',
    'loggerhead.remote.path.style': 'true',
    'loggerhead.remote.access.key.id': 'id',
    'loggerhead.remote.secret.access.key': 'secret',
  })
  expect(config.origin('loggerhead.remote.url')).toBe('rsm.config.storage.s3.bucket.name, f:4')
})

test.each([
  ['rsm.config.storage.root=/mnt/a'],
  ['rsm.config.dir=/mnt/a'],
  ['remote.log.storage.manager.impl.prefix=local.', 'local.dir=/mnt/a'],
])('takes the folder of a plugin from %s', (...lines) => {
  expect(load(...lines).value('loggerhead.remote.url')).toBe('file:///mnt/a')
})

test.each([
  [[], 'remote.log.storage.system.enable (f:1): requires loggerhead.remote.url'],
  [['loggerhead.remote.url=s3://id:hunter2@b/p'], 'loggerhead.remote.url (f:2): must be s3://BUCKET/PREFIX'],
  [['loggerhead.remote.url=file://relative'], 'must be s3://BUCKET/PREFIX or file:///DIRECTORY'],
  [['loggerhead.remote.url=file:///a/../b'], 'must be s3://BUCKET/PREFIX or file:///DIRECTORY'],
  [['loggerhead.remote.endpoint=http://id:hunter2@host'], 'endpoint (f:2): must be http://HOST:PORT'],
  [['loggerhead.remote.secret.access.key=hunter2'], 'requires loggerhead.remote.access.key.id'],
  [['rsm.config.encryption.enabled=true'], 'does not encrypt'],
])('refuses %j, and shows no password', (lines, message) => {
  expect(() => load(...lines)).toThrow(message)
  expect(() => load(...lines)).not.toThrow('hunter2')
})

test('finds a store inside a log directory', () => {
  const find = (url: string) =>
    validateObjectStorePath(load('log.dirs=data/', `loggerhead.remote.url=${url}`), path =>
      path.replace(/^(?!\/)/, '/srv/'),
    )
  expect(find('file:///srv/d%61ta/old')).toContain('inside the data directory data/')
  expect(find('file:///srv/data-old')).toBeUndefined()
})

test('warns of a folder only if the brokers are on several machines', () => {
  const ofCluster = (host: string) =>
    warningsOf(
      'loggerhead.remote.url=file:///mnt/a',
      'node.id=1',
      'listeners=PLAINTEXT://:9092,CONTROLLER://:9093',
      'controller.listener.names=CONTROLLER',
      `controller.quorum.voters=1@${host}:9093,2@${host}:9193,3@${host}:9293`,
    )
  expect(ofCluster('elsewhere')).toEqual([expect.stringContaining('a file system that all brokers share')])
  expect(ofCluster('localhost')).toEqual([])
})

test("warns of an endpoint that is the broker's own port, and of a store that is not enabled", () => {
  const url = 'loggerhead.remote.url=s3://b'
  const at = (address: string) => warningsOf(url, `loggerhead.remote.endpoint=http://${address}`)
  expect(at('localhost:9092')).toEqual([expect.stringContaining('points to this broker')])
  expect([...at('localhost:8333'), ...at('other:9092')]).toEqual([])
  expect(warningsOf(url, 'remote.log.storage.system.enable=false')).toEqual([
    expect.stringContaining('no effect until'),
  ])
})
