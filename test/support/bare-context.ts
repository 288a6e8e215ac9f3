import { nodeClock } from '../../src/base/node/node-clock.ts'
import { ResponseMemory } from '../../src/broker/connections/response-memory.ts'
import type { BrokerContext } from '../../src/broker/context.ts'
import { RequestResources } from '../../src/broker/requests/request-resources.ts'
import { RequestScheduler } from '../../src/broker/requests/request-scheduler.ts'
import type { Config } from '../../src/broker/settings/load.ts'

/** Returns the part of a broker that a dispatcher needs by itself: no topics, no access rules. */
export function bareContext(config: Config): BrokerContext {
  return {
    apis: [],
    config,
    clock: nodeClock,
    resources: new RequestResources(new RequestScheduler(nodeClock), new ResponseMemory(128 << 20)),
    internalTopics: { find: () => undefined },
    throttle: { countsTime: false },
    cluster: { metadata: { storeAccess: { isEnabled: false } } },
  } as unknown as BrokerContext
}
