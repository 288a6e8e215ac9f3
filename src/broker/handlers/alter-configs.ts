/**
 * AlterConfigs: replaces all settings of a resource. Settings that the request does not contain are removed.
 *
 * Newer clients use IncrementalAlterConfigs instead.
 */
import { AlterConfigs } from '../../protocol/messages/alter-configs.ts'
import type { Decoded } from '../../protocol/schema.ts'
import type { ConfigAlteration } from '../../settings/config-alterations.ts'
import { alterEach } from '../admin/alteration-responses.ts'
import { handler } from '../dispatch/handler.ts'

export const alterConfigs = handler(AlterConfigs, {
  versions: [0, 2],
  isForController: true,
  notes: 'For all resources except loggers, as in Kafka.',
  beforeForward: ({ resources }, { broker }) =>
    broker.alterations.requireCertificates(resources.map(alterationOf)),
  async handle({ resources, validateOnly }, context) {
    return { responses: await alterEach(resources.map(alterationOf), validateOnly, context) }
  },
})

function alterationOf({
  resourceType,
  resourceName,
  configs,
}: Decoded<typeof AlterConfigs.request.fields>['resources'][number]): ConfigAlteration {
  return { resourceType, resourceName, replacement: configs }
}
