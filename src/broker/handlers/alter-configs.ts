/**
 * AlterConfigs: replaces all settings of a resource. Settings that the request does not contain are removed.
 *
 * Newer clients use IncrementalAlterConfigs instead.
 */
import { AlterConfigs } from '../../protocol/messages/alter-configs.ts'
import { alterEach } from '../requests/alteration-responses.ts'
import { handler } from '../requests/handler.ts'

export const alterConfigs = handler(AlterConfigs, {
  versions: [0, 2],
  isForController: true,
  notes: 'For all resources except loggers, as in Kafka.',
  async handle({ resources, validateOnly }, { broker }) {
    const alterations = resources.map(({ resourceType, resourceName, configs }) => ({
      resourceType,
      resourceName,
      replacement: configs,
    }))
    return { responses: await alterEach(alterations, validateOnly, broker) }
  },
})
