/** The topic of the registry. Like `definition`, this file is loaded by every start. */
import { SCHEMAS_TOPIC, SCHEMAS_TOPIC_CONFIGS } from '../../protocol/internal/topic-names.ts'
import type { ServiceSharedTopic } from '../service.ts'

export const schemasTopic: ServiceSharedTopic = {
  kind: 'shared topic',
  name: SCHEMAS_TOPIC,
  configs: SCHEMAS_TOPIC_CONFIGS,
}
