/** DescribeHealth: returns what is wrong with a broker, and with the controllers for which it reports. */
import { api, arrayOf, bool, int16, int32, OWN_API_KEYS, string } from '../schema.ts'

/** The name of the controller's warning that partitions wait for more replicas. */
export const REPLICATION_CHECK = 'replication'

/** What is wrong with a node: its health checks with a reason, its full log directories, and its twins. */
export interface NodeProblems {
  readonly nodeId: number
  readonly warnings: readonly Record<'name' | 'reason', string>[]
  readonly full: readonly string[]
  readonly twins: readonly { readonly nodeId: number; readonly clusterUuid: string | null }[]
}

export const DescribeHealth = api(OWN_API_KEYS + 2, 'DescribeHealth', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16.default(0),
    nodes: arrayOf({
      nodeId: int32,
      warnings: arrayOf({ name: string, reason: string }),
      full: arrayOf(string),
      twins: arrayOf({ nodeId: int32, clusterUuid: string.nullable() }),
    }),
    /** Whether there are topics that the client may not describe. */
    hidesTopics: bool.default(false).tagged(0),
  },
})
