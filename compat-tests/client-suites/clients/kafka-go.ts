/**
 * The tests of kafka-go, with the broker of its docker-compose.yml: one node, with SASL and ACLs. The ports
 * and the users are fixed in the tests.
 */
import { kafkaVersion } from '../../../test/support/harness/kafka-jars.ts'
import { findBrokerTests } from '../broker-tests.ts'
import { Brokers, openAuthorizer } from '../brokers.ts'
import type { ClientSuite } from '../client-suite.ts'
import { buildGoTests, cachePath } from '../go-module.ts'
import { parseGo } from '../parsers.ts'

const module = {
  path: 'github.com/segmentio/kafka-go',
  version: 'v0.4.51',
  sum: 'h1:JgDPPG75tC1rWIS2Me6MwcvXJ6f49UQ4HjAOef71Hno=',
}

const [port, saslPort] = [9092, 9093]
const jaas = (mechanism: string) => `listener.name.sasl_plaintext.${mechanism}.sasl.jaas.config`
const scramLogin = 'org.apache.kafka.common.security.scram.ScramLoginModule required;'

const settings = {
  ...openAuthorizer,
  'advertised.listeners': `PLAINTEXT://localhost:${port},SASL_PLAINTEXT://localhost:${saslPort}`,
  'message.max.bytes': '200000000',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
  [jaas('plain')]:
    'org.apache.kafka.common.security.plain.PlainLoginModule required user_adminplain="admin-secret";',
  [jaas('scram-sha-256')]: scramLogin,
  [jaas('scram-sha-512')]: scramLogin,
}

/** kafka-go's own CI leaves out the generic tests of `net.Conn` too, because they fail on Apache Kafka. */
const env = { KAFKA_VERSION: kafkaVersion, KAFKA_SKIP_NETTEST: '1' }

export const kafkaGo: ClientSuite = {
  name: 'kafka-go',
  version: module.version,
  async install() {
    const suite = await buildGoTests(module, { packages: ['.', 'compress', 'sasl', 'topics'] })
    const command = (test: string) => suite.command(test, env)
    const list = cachePath(module, 'broker-tests.json')
    return [
      {
        tests: await findBrokerTests(list, suite.names, [port, saslPort], command),
        concurrency: 1,
        timeoutMs: 300_000,
        parse: parseGo,
        async start(kind, folder) {
          const listeners = [`SASL_PLAINTEXT://127.0.0.1:${saslPort}`]
          const brokers = await Brokers.start(kind, folder, [{ port, listeners, settings }])
          for (const bits of [256, 512] as const)
            await brokers.createScramUser(`adminscram${bits}`, `admin-secret-${bits}`, bits)
          return { brokers, command }
        },
      },
    ]
  },
}
