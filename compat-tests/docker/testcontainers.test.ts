/**
 * Starts our image with the published Kafka modules of Testcontainers for Node, Java, Python and Go.
 *
 * Normally these modules also start a container that removes leftover containers (Ryuk). It is disabled here,
 * because the suites remove all containers themselves.
 */
import { fileURLToPath } from 'node:url'
import { KafkaContainer } from '@testcontainers/kafka'
import { expect, test } from 'vitest'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { kafkaVersion } from '../../test/support/harness/kafka-jars.ts'
import { ensureJars, type JarSet, jarPath } from '../../test/support/harness/maven-jars.ts'
import { runOrThrow, until } from '../../test/support/harness/process.ts'
import { connectClient, consume, withProducer } from '../kafkajs/client.ts'
import { kcatOrThrow } from '../kcat/client.ts'
import { ensurePython, pythonMissing, pythonProgram } from '../support/python.ts'
import { describeDocker, image } from './container.ts'

const here = (name: string) => fileURLToPath(new URL(name, import.meta.url))

process.env.TESTCONTAINERS_RYUK_DISABLED = 'true'
const environment = {
  ...process.env,
  // The testcontainers modules must connect to published ports through localhost. If this machine is a
  // container itself, they would otherwise use another address.
  TESTCONTAINERS_HOST_OVERRIDE: 'localhost',
  // Without this variable, the Java library would first run a check that needs another image.
  TESTCONTAINERS_CHECKS_DISABLE: 'true',
  TESTCONTAINERS_TINYIMAGE_CONTAINER_IMAGE: image,
}

const jars: JarSet = {
  name: 'testcontainers-kafka-2.0.5',
  artifacts: [
    'org.testcontainers:testcontainers-kafka:2.0.5',
    `org.apache.kafka:kafka-clients:${kafkaVersion}`,
    'org.slf4j:slf4j-simple:1.7.36',
  ],
}

if (pythonMissing) console.error(`SKIPPED the testcontainers module for Python: ${pythonMissing}`)
if (goMissing) console.error(`SKIPPED the testcontainers module for Go: ${goMissing}`)

describeDocker('testcontainers', () => {
  test('@testcontainers/kafka starts the image', async () => {
    const container = await new KafkaContainer(image).start()
    try {
      const bootstrap = `${container.getHost()}:${container.getMappedPort(9093)}`
      // The module does not wait for the broker, and our client tries for less time than one with defaults.
      const metadata = await until('the broker', () => kcatOrThrow(bootstrap, ['-L']).catch(() => false))
      expect(metadata).toContain(`broker 1 at ${bootstrap}`)
      const client = connectClient(bootstrap)
      await withProducer(client, producer =>
        producer.send({ topic: 'greetings', messages: [{ value: 'hello' }] }),
      )
      expect(await consume(client, { topic: 'greetings', count: 1, groupId: 'readers' })).toMatchObject([
        { value: 'hello' },
      ])
    } finally {
      await container.stop()
    }
  })

  test("the Java modules for Apache's and for Confluent's image start it", { timeout: 300_000 }, async () => {
    await ensureJars(jars)
    const jvm = [
      '-XX:TieredStopAtLevel=1',
      '-XX:+UseSerialGC',
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
    ]
    const args = [...jvm, '-cp', jarPath(jars), here('Modules.java'), image]
    const stdout = await runOrThrow('java', args, { env: environment, timeoutMs: 200_000 })
    expect(stdout.trim().split('\n')).toEqual([
      'KafkaContainer: by KafkaContainer',
      'from another container: by KafkaContainer',
      'ConfluentKafkaContainer: by ConfluentKafkaContainer',
      'containers.KafkaContainer: by containers.KafkaContainer',
      'with its own ZooKeeper: by with its own ZooKeeper',
    ])
  })

  test.skipIf(pythonMissing !== undefined)(
    'the Python module starts it, with and without KRaft',
    { timeout: 400_000 },
    async () => {
      const args = [pythonProgram('kafka_module.py'), image]
      const stdout = await runOrThrow(await ensurePython(), args, { env: environment, timeoutMs: 90_000 })
      expect(stdout).toBe('KafkaContainer: offset 0\nwith_kraft: offset 0\n')
    },
  )

  test.skipIf(goMissing !== undefined)('the Go module starts it', { timeout: 400_000 }, async () => {
    const program = await goProgram('kafka-module', here('go'))
    const stdout = await runOrThrow(program, [image], { env: environment, timeoutMs: 90_000 })
    const [address = '', ...info] = stdout.split('\n')
    expect(address).toMatch(/^localhost:\d+$/)
    expect(info).toContain('CLUSTER     of-the-module')
    expect(info.join('\n')).toMatch(new RegExp(`^ +1 +${address} `, 'm'))
  })
})
