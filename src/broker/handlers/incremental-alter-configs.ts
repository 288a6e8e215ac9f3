/**
 * IncrementalAlterConfigs: changes single settings of resources, and returns a result for each resource. A
 * request can set or delete a setting, and append values to a list or subtract values from it.
 */
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import type { Decoded } from '../../protocol/schema.ts'
import type { ConfigAlteration } from '../../settings/config-alterations.ts'
import { alterEach } from '../admin/alteration-responses.ts'
import { handler } from '../dispatch/handler.ts'

export const incrementalAlterConfigs = handler(IncrementalAlterConfigs, {
  versions: [0, 1],
  // Each broker has loggers of its own. The controller stores all other settings.
  isForController: ({ resources }) =>
    resources.some(({ resourceType }) => resourceType !== ConfigResourceCode.BROKER_LOGGER),
  notes: 'For topics, brokers, loggers, groups and client metrics.',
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
}: Decoded<typeof IncrementalAlterConfigs.request.fields>['resources'][number]): ConfigAlteration {
  const operations = configs.map(({ name, configOperation, value }) => ({
    name,
    operation: configOperation,
    value,
  }))
  return { resourceType, resourceName, operations }
}
