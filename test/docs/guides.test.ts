/**
 * Runs the program with which each guide begins, in an empty folder, and compares what it prints. Only the
 * ports are replaced. `compat-tests/embedded/guides.test.ts` runs the programs that need a client,
 * `compat-tests/docker/run.test.ts` the one that needs Docker, `compat-tests/helm` the one that needs Helm,
 * and `compat-tests/mirror-maker` the one that needs Java.
 *
 * @module-tag system
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { listKafkaFiles, readKafkaFile } from '../support/fixtures/kafka-log.ts'
import {
  type Guide,
  guides,
  missingLines,
  needsDocker,
  needsHelm,
  needsJava,
  needsNodeClient,
} from '../support/harness/guides.ts'
import { freePorts } from '../support/harness/process.ts'
import { root } from '../support/harness/source-files.ts'

const IMPORT = 'import.md'
const standalone = guides.filter(
  one =>
    !needsNodeClient(one) && !needsDocker(one) && !needsHelm(one) && !needsJava(one) && one.name !== IMPORT,
)

test.each(standalone)('the first program of $name prints what the guide says', async guide => {
  expect(guide.printed).not.toEqual([])
  const output = await run(guide, newFolder())
  expect(missingLines(guide, output), output).toEqual([])
})

test('the first program of import.md lists the topics of Apache Kafka', async () => {
  const folder = newFolder()
  for (const partition of ['__cluster_metadata-0', 'golden-0']) {
    mkdirSync(join(folder, 'kafka', partition), { recursive: true })
    for (const name of listKafkaFiles(partition))
      writeFileSync(join(folder, 'kafka', partition, name), readKafkaFile(partition, name))
  }
  writeFileSync(join(folder, 'server.properties'), 'log.dirs=kafka\n')
  expect(await run(guides.find(({ name }) => name === IMPORT)!, folder)).toMatch(/^golden +1 /m)
})

/** Returns a temporary folder, with the `loggerhead` command in `bin`, and Amazon's SDK. */
function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'loggerhead-guide-'))
  // If a program fails before it stops its detached broker, the broker ends when its folder is gone.
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  mkdirSync(join(folder, 'bin'))
  symlinkSync(join(root, 'bin/loggerhead.js'), join(folder, 'bin/loggerhead'))
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(join(root, 'node_modules/@aws-sdk'), join(folder, 'node_modules/@aws-sdk'))
  return folder
}

/** Returns the output of a program when all its processes have ended. Fails if one of its commands does. */
async function run({ language, program }: Guide, folder: string): Promise<string> {
  const first = await freePortsOfCluster()
  const [kafka, http, kv, schemas] = [first, first + 3, first + 6, first + 9]
  const file = language === 'sh' ? 'program.sh' : `program.m${language}`
  const typed = program
    .replaceAll(':9092', `:${kafka}`)
    .replaceAll(':9644', `:${http}`)
    .replaceAll(':2379', `:${kv}`)
    .replaceAll(':8081', `:${schemas}`)
    .replaceAll(/:(?:10809|2049)\b/g, ':0')
    .replaceAll('--nodes 3', `--nodes 3 --port ${kafka}`)
  writeFileSync(join(folder, file), typed)
  const env = {
    PATH: [join(folder, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter),
    NODE_OPTIONS:
      language === 'sh' ? '' : `--import ${join(root, 'compat-tests/embedded/built-package.mjs')}`,
    KAFKA_LISTENERS: `PLAINTEXT://localhost:${kafka}`,
    LOGGERHEAD_BROKERS: `localhost:${kafka}`,
    LOGGERHEAD_HTTP_PORT: String(http),
    LOGGERHEAD_HTTP_URL: `http://localhost:${http}`,
    LOGGERHEAD_KV_LISTENERS: `http://localhost:${kv}`,
    LOGGERHEAD_SCHEMAS_LISTENERS: `http://localhost:${schemas}`,
    LOGGERHEAD_SCHEMA_REGISTRY_URL: `http://localhost:${schemas}`,
    ETCDCTL_ENDPOINTS: `localhost:${kv}`,
    // The store starts with the first connection, which takes seconds on a busy machine.
    ETCDCTL_DIAL_TIMEOUT: '30s',
    ETCDCTL_COMMAND_TIMEOUT: '30s',
  }
  const [command, ...args] = language === 'sh' ? ['sh', '-e', file] : ['node', file]
  const child = spawn(command, args, { cwd: folder, env, stdio: ['ignore', 'pipe', 'pipe'], detached: true })
  let [output, isRunning] = ['', true]
  for (const stream of [child.stdout, child.stderr]) stream.on('data', text => (output += text))
  // Brokers in the background share these streams, so the streams close only when the brokers have ended.
  const closed = once(child, 'close').then(() => (isRunning = false))
  onTestFinished(() => void (isRunning && process.kill(-child.pid!, 'SIGKILL')))
  const [code] = await once(child, 'exit')
  expect(code, output).toBe(0)
  await closed
  return output
}

/**
 * Returns the first of ten free ports in a row, because the ports of three brokers count up. Further
 * registries add 100 to the last one. The brokers reach each other on ports that are 10,000 higher.
 */
const freePortsOfCluster = () => freePorts([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 109, 209, 10_000, 10_001, 10_002])
