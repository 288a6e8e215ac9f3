/** The tests of franz-go's package `kgo`, with the broker that its own CI uses: one node, with SCRAM. */
import { freePort } from '../../../test/support/harness/process.ts'
import { findBrokerTests } from '../broker-tests.ts'
import { Brokers } from '../brokers.ts'
import type { ClientSuite } from '../client-suite.ts'
import { buildGoTests, cachePath } from '../go-module.ts'
import { parseGo } from '../parsers.ts'

const module = {
  path: 'github.com/twmb/franz-go',
  version: 'v1.22.6',
  sum: 'h1:jcKpJq+Vr1yKHyng0neftDKT09DN8wQLmm+CCbVVU4w=',
}

const settings = {
  'group.initial.rebalance.delay.ms': '3000',
  'group.share.delivery.count.limit': '10',
  'share.coordinator.state.topic.num.partitions': '5',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
  'listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config':
    'org.apache.kafka.common.security.scram.ScramLoginModule required;',
}

export const franzGo: ClientSuite = {
  name: 'franz-go',
  version: module.version,
  async install() {
    const suite = await buildGoTests(module, { packages: ['pkg/kgo'] })
    const [port, saslPort] = [await freePort(), await freePort()]
    const command = (test: string) =>
      suite.command(test, {
        KGO_SEEDS: `127.0.0.1:${port}`,
        KGO_TEST_RF: '1',
        // A tenth of the default, so that each test ends in time on two cores.
        KGO_TEST_RECORDS: '50000',
        KGO_TEST_SCRAM: 'tester:secret',
        KGO_TEST_SCRAM_SEEDS: `127.0.0.1:${saslPort}`,
      })
    const list = cachePath(module, 'broker-tests.json')
    return [
      {
        tests: await findBrokerTests(list, suite.names, [port, saslPort], command),
        concurrency: 2,
        timeoutMs: 600_000,
        parse: parseGo,
        async start(kind, folder) {
          const listeners = [`SASL_PLAINTEXT://127.0.0.1:${saslPort}`]
          const brokers = await Brokers.start(kind, folder, [{ port, listeners, settings }])
          await brokers.createScramUser('tester', 'secret', 256)
          return { brokers, command }
        },
      },
    ]
  },
}
