/** Runs the scenarios of Sarama, a Go client. */
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { everyClients, Program, programSuite } from '../support/programs.ts'

const program = new Program('sarama', async ({ bootstrap }) => [await goProgram('sarama'), bootstrap])

programSuite('sarama', {
  program,
  missing: goMissing,
  scenarios: [
    ...everyClients,
    'describes the cluster and what it stores',
    'sets and describes quotas',
    'partitions by key with every partitioner',
    ...['range', 'roundrobin', 'sticky', 'cooperative-sticky'].map(name => `assigns partitions with ${name}`),
  ],
})
