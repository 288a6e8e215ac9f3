/**
 * IncrementalAlterConfigs: changes single settings of resources, and returns a result for each resource. A
 * request can set or delete a setting, and append values to a list or subtract values from it.
 */
import { ConfigResource } from '../../cluster/metadata/metadata.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { alterEach } from '../requests/alteration-responses.ts'
import { handler } from '../requests/handler.ts'

export const incrementalAlterConfigs = handler(IncrementalAlterConfigs, {
  versions: [0, 1],
  // Each broker has loggers of its own. The controller stores all other settings.
  isForController: ({ resources }) =>
    resources.some(({ resourceType }) => resourceType !== ConfigResource.BROKER_LOGGER),
  notes: 'For topics, brokers, loggers, groups and client metrics.',
  async handle({ resources, validateOnly }, { broker }) {
    const alterations = resources.map(({ resourceType, resourceName, configs }) => ({
      resourceType,
      resourceName,
      operations: configs.map(({ name, configOperation, value }) => ({
        name,
        operation: configOperation,
        value,
      })),
    }))
    return { responses: await alterEach(alterations, validateOnly, broker) }
  },
})
