/** The integration tests in kafka-python's source distribution, with one node as their external broker. */
import { createHash } from 'node:crypto'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { cacheFolder, ensureCached } from '../../../test/support/harness/cache-folder.ts'
import { kafkaVersion } from '../../../test/support/harness/kafka-jars.ts'
import { runOrThrow } from '../../../test/support/harness/process.ts'
import { ensurePython } from '../../support/python.ts'
import { pythonWith } from '../../support/python-packages.ts'
import { Brokers, openAuthorizer } from '../brokers.ts'
import type { ClientSuite } from '../client-suite.ts'
import { parsePytest } from '../parsers.ts'

const version = '3.0.13'
const sha256 = '27161a9f5e0620eb6ec88324e0b3bd16e86d85d204bd29f8b5e8da351f6d11d0'

const settings = {
  ...openAuthorizer,
  'node.id': '0',
  'num.partitions': '4',
  'group.min.session.timeout.ms': '1000',
}

/** The fixtures import `test/service.py`, which the distribution lacks. It only starts brokers. */
const serviceStub = 'from unittest.mock import Mock\nExternalService = SpawnedService = lambda *_: Mock()\n'

const OWN_BROKER = "Starts its own broker from Kafka's scripts and templates, which the distribution lacks"

export const kafkaPython: ClientSuite = {
  name: 'kafka-python',
  version,
  notRun: {
    'test_ssl_integration.py::TestSSLConnection::test_ssl_handshake': OWN_BROKER,
    'test_ssl_integration.py::TestSSLConnection::test_legacy_kafka_client_ssl': OWN_BROKER,
  },
  async install() {
    const cwd = join(cacheFolder, 'client-suites', `kafka-python-${version}`)
    await ensureCached(cwd, download)
    const python = await pythonWith(join(import.meta.dirname, 'requirements.txt'))
    const pytest = [`KAFKA_VERSION=${kafkaVersion}`, ...python, '-m', 'pytest', '-p', 'no:cacheprovider']
    const listing = await runOrThrow('env', [...pytest, '--collect-only', '-q', 'test/integration'], { cwd })
    return [
      {
        tests: Array.from(listing.matchAll(/^test\/integration\/(\S+::.*)$/gm), ([, name]) => name!),
        concurrency: 1,
        timeoutMs: 180_000,
        parse: parsePytest,
        async start(kind, folder) {
          const brokers = await Brokers.start(kind, folder, [{ settings }])
          // The fixtures require KAFKA_ROOT to exist, although they use nothing in it.
          const env = { KAFKA_URI: `kafka://${brokers.bootstrap}`, KAFKA_ROOT: cwd }
          return {
            brokers,
            command: test => ({ argv: ['env', ...pytest, '-rA', `test/integration/${test}`], cwd, env }),
          }
        },
      },
    ]
  },
}

async function download(folder: string): Promise<void> {
  await mkdir(folder)
  const pip = ['-m', 'pip', 'download', '--no-deps', '--no-binary=kafka-python', `kafka-python==${version}`]
  await runOrThrow(await ensurePython(), pip, { cwd: folder, timeoutMs: 300_000 })
  const archive = join(folder, `kafka_python-${version}.tar.gz`)
  const found = createHash('sha256')
    .update(await readFile(archive))
    .digest('hex')
  if (found !== sha256) throw new Error(`${archive} has the checksum ${found}, but ${sha256} is pinned`)
  await runOrThrow('tar', ['-xzf', archive, '--strip-components=1'], { cwd: folder })
  await writeFile(join(folder, 'test', 'service.py'), serviceStub)
  // Without this file, `test` would be the package of that name in Python's standard library.
  await writeFile(join(folder, 'test', '__init__.py'), '')
}
