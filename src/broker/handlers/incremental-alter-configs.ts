/**
 * IncrementalAlterConfigs: changes single settings of resources, and returns a result for each resource. A
 * request can set or delete a setting, and append values to a list or subtract values from it.
 */
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { ConfigAlteration } from '../../settings/config-alterations.ts'
import { alterEach } from '../admin/alteration-responses.ts'
import { handler } from '../dispatch/handler.ts'

export const incrementalAlterConfigs = handler(IncrementalAlterConfigs, {
  versions: [0, 1],
  // Each broker has loggers of its own. The controller stores all other settings.
  isForController: ({ resources }) =>
    resources.some(({ resourceType }) => resourceType !== ConfigResourceCode.BROKER_LOGGER),
  notes: 'Supports topics, brokers, loggers, groups and client metrics.',
  beforeForward: (request, { broker }) => broker.alterations.requireCertificates(alterationsOf(request)),
  async handle(request, context) {
    return { responses: await alterEach(alterationsOf(request), request.validateOnly, context) }
  },
})

function alterationsOf({ resources }: RequestOf<typeof IncrementalAlterConfigs>): ConfigAlteration[] {
  return resources.map(({ resourceType, resourceName, configs }) => ({
    resourceType,
    resourceName,
    operations: configs.map(({ configOperation: operation, ...edit }) => ({ ...edit, operation })),
  }))
}
