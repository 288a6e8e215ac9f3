/**
 * Starts the image in the same way as the testcontainers modules for .NET, Rust and Ruby. The tests imitate
 * the modules, because these languages are not installed here.
 *
 * Each module first starts a shell in the container, which waits for a script. When the module knows the
 * published port, it copies the script into the container. Then it waits until the broker is ready. The
 * details come from Testcontainers for .NET 4.13, the Rust modules 0.15 and the Ruby module 0.1.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { kcatOrThrow, kcatProduce, kcatRead } from '../kcat/client.ts'
import { describeDocker, docker, startContainer } from './container.ts'

interface ModuleStart {
  /** Path in the container to which the testcontainers module copies its script. */
  path: string
  /** Text of the script that the testcontainers module runs. `$PORT` is replaced by the published port. */
  script: string
  env?: Record<string, string>
  /**
   * Log line that the module waits for. If undefined, the module waits until the port accepts connections.
   */
  waitsFor?: RegExp
}

/** Environment variables that all of these testcontainers modules set. */
const common = {
  KAFKA_LISTENERS: 'PLAINTEXT://0.0.0.0:9092,BROKER://:9093,CONTROLLER://:9094',
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
  KAFKA_INTER_BROKER_LISTENER_NAME: 'BROKER',
  KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '1@localhost:9094',
  KAFKA_BROKER_ID: '1',
  KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
}

const starts: Record<string, ModuleStart> = {
  '.NET, for an image of Apache': {
    path: '/testcontainers.sh',
    // The .NET module writes a comma after the last listener, because its users can add more listeners.
    script: `export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:$PORT,BROKER://127.0.0.1:9093,
      exec /etc/kafka/docker/run`,
    waitsFor: /Transitioning from RECOVERY to RUNNING/,
  },
  '.NET, for an image of Confluent with its own ZooKeeper': {
    path: '/testcontainers.sh',
    script: `: > /etc/confluent/docker/ensure
      echo clientPort=2181 > zookeeper.properties
      zookeeper-server-start zookeeper.properties &
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:$PORT,BROKER://127.0.0.1:9093,
      exec /etc/confluent/docker/run`,
    env: { KAFKA_ZOOKEEPER_CONNECT: 'localhost:2181' },
    waitsFor: /\[KafkaServer id=\d+\] started/,
  },
  Rust: {
    path: '/opt/kafka/testcontainers_start.sh',
    script: `export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:$PORT,BROKER://localhost:9093
      /etc/kafka/docker/run`,
    waitsFor: /Kafka Server started/,
  },
  Ruby: {
    path: '/testcontainers-kafka-start.sh',
    script: `set -euo pipefail
      export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:$PORT
      kafka-storage format --config /etc/kafka/kraft/server.properties --cluster-id $CLUSTER_ID
      exec /etc/confluent/docker/run`,
    env: { CLUSTER_ID: 'B3lQc2gyQlNKRzh5TUpTRw==' },
  },
}

const folder = await mkdtemp(join(tmpdir(), 'loggerhead-module-starts-'))
afterAll(() => rm(folder, { recursive: true }))

describeDocker('the image starts with the testcontainers module for', () => {
  test.each(Object.entries(starts))('%s', async (_, { path, script, env, waitsFor }) => {
    const variables = Object.entries({ ...common, ...env }).flatMap(([name, text]) => [
      '-e',
      `${name}=${text}`,
    ])
    const options = ['-p', '127.0.0.1:0:9092', '--entrypoint', 'bash', ...variables]
    const container = await startContainer({
      options,
      command: ['-c', `until [ -x ${path} ]; do sleep 0.1; done; ${path}`],
    })
    const port = await container.port(9092)
    const file = join(folder, container.id)
    await writeFile(file, `#!/bin/bash\n${script.replaceAll('$PORT', String(port))}\n`, { mode: 0o755 })
    await docker(['cp', file, `${container.id}:${path}`])

    const bootstrap = `localhost:${port}`
    if (waitsFor) await until(String(waitsFor), async () => waitsFor.test(await container.logs()))
    else await until('a broker', () => kcatOrThrow(bootstrap, ['-L']).catch(() => false))
    expect(await kcatOrThrow(bootstrap, ['-L'])).toMatch(
      new RegExp(`broker 1 at (localhost|127.0.0.1):${port}`),
    )
    await kcatProduce(bootstrap, 'greetings', ['hello'])
    expect(await kcatRead(bootstrap, 'greetings')).toMatchObject([{ payload: 'hello' }])
  })
})
