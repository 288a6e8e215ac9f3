/** Runs Apache Kafka's tools on the group of a scenario, which is called GROUP in arguments and results. */

import type { Tool } from '../../test/support/harness/kafka-jars.ts'
import { tool } from '../kafka-tools/tool.ts'
import type { Admin } from './admin.ts'

/** Returns a function that runs a tool, and returns its exit code and its sorted lines about the scenario. */
export const runner = (admin: Admin, name: Tool) => async (words: string) => {
  const { bootstrap, port } = admin.broker
  const { code, rows } = await tool(name, bootstrap, words.replaceAll('GROUP', admin.group).split(' '))
  const lines = rows.map(row => row.join(' ').replaceAll(admin.group, 'GROUP').replace(`:${port}`, ':PORT'))
  return { code, lines: lines.filter(line => !line.includes('scenario-')).sort() }
}
