/**
 * AlterConfigs: replaces all settings of a resource. Settings that the request does not contain are removed.
 *
 * Newer clients use IncrementalAlterConfigs instead.
 */
import { AlterConfigs } from '../../protocol/messages/alter-configs.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { ConfigAlteration } from '../../settings/config-alterations.ts'
import { alterEach } from '../admin/alteration-responses.ts'
import { handler } from '../dispatch/handler.ts'

export const alterConfigs = handler(AlterConfigs, {
  versions: [0, 2],
  isForController: true,
  notes: 'Supports all resources except loggers, as in Kafka.',
  beforeForward: (request, { broker }) => broker.alterations.requireCertificates(alterationsOf(request)),
  async handle(request, context) {
    return { responses: await alterEach(alterationsOf(request), request.validateOnly, context) }
  },
})

function alterationsOf({ resources }: RequestOf<typeof AlterConfigs>): ConfigAlteration[] {
  return resources.map(({ resourceType, resourceName, configs }) => ({
    resourceType,
    resourceName,
    replacement: configs,
  }))
}
