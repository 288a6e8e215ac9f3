/** Reads and changes the settings of a topic, a group or a broker. Kafka's API never returns a secret. */

import * as v from 'valibot'
import { alterConfigs, documentConfigs } from '../../../client/admin/configs.ts'
import { toPlainNumber } from '../../../protocol/setting-units.ts'
import { kafkaString } from '../listing.ts'
import { route } from '../route.ts'

const RESOURCE = {
  type: v.picklist(['topic', 'group', 'broker']),
  name: v.pipe(kafkaString, v.description('For a broker, its ID. An empty name means all brokers.')),
}

export const configRoutes = {
  'GET /configs': route({
    summary: 'Lists the settings of a topic, group or broker, with the source of each value.',
    input: v.strictObject(RESOURCE),
    right: 'delegated',
    async serve(resource, { client, host }) {
      // This broker knows all but the settings of another broker, and it answers without a controller.
      const isOfOneBroker = resource.type === 'broker' && /^\d+$/.test(resource.name)
      const nodeId = isOfOneBroker ? Number(resource.name) : host.membership.nodeId
      return { configs: await documentConfigs(await client(), resource, nodeId) }
    },
  }),

  'PATCH /configs': route({
    summary: 'Changes one setting. A null value restores the inherited value.',
    input: v.strictObject({ ...RESOURCE, setting: kafkaString, value: v.nullable(kafkaString) }),
    right: 'delegated',
    async serve({ setting, value, ...resource }, { client }) {
      const plain = value && toPlainNumber(setting, value)
      const change = { operation: value === null ? 'delete' : 'set', name: setting, value: plain } as const
      const error = await alterConfigs(await client(), resource, [change])
      if (error) throw error
    },
  }),
}
