import type { BrokerContext } from '../../src/broker/context.ts'
import type { Config } from '../../src/broker/settings/load.ts'

/** Returns the part of a broker that a dispatcher needs by itself: no topics, no access rules. */
export function bareContext(config: Config): BrokerContext {
  return {
    apis: [],
    config,
    internalTopics: { find: () => undefined },
    throttle: { countsTime: false },
    cluster: { metadata: { storeAccess: { isEnabled: false } } },
  } as unknown as BrokerContext
}
