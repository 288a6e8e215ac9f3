/** The step of a reset for the schema registry. Its topic is deleted together with all others. */
import { isSharedTopic } from '../../services/catalogue.ts'
import type { ResetTarget } from './reset-target.ts'

/**
 * Notes the highest ids before they are deleted. Clients cache schemas by their ids, so an id that came again
 * would make them decode with the schema of an earlier test.
 */
export async function retireSchemaIds({ nodes }: ResetTarget): Promise<void> {
  const topics = [...nodes.newest.cluster.metadata.topics]
  if (topics.some(({ name }) => isSharedTopic(name)))
    await nodes.onRegistry(registry => registry.prepareReset())
}
