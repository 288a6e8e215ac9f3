/** Runs the scenarios of franz-go, a Go client, and of kadm, its package for admin requests. */
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { everyClients, Program, programSuite } from '../support/programs.ts'

const program = new Program('franz-go', async ({ bootstrap }) => [await goProgram('franz-go'), bootstrap])

programSuite('franz-go', {
  program,
  missing: goMissing,
  scenarios: [
    ...everyClients,
    'describes the cluster and what it stores',
    'sets and describes quotas',
    'partitions by key with every partitioner',
    ...['range', 'roundrobin', 'sticky', 'cooperative-sticky'].map(name => `assigns partitions with ${name}`),
    'subscribes to topics by pattern',
  ],
})
