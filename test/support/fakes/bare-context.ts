import { nodeClock } from '../../../src/base/node/node-clock.ts'
import type { BrokerContext } from '../../../src/broker/dispatch/broker-context.ts'
import { RequestResources } from '../../../src/broker/requests/request-resources.ts'
import { ResponseMemory } from '../../../src/broker/requests/response-memory.ts'
import type { Config } from '../../../src/settings/load.ts'

/** Returns the part of a broker that a dispatcher needs by itself: no topics, no access rules. */
export function bareContext(config: Config): BrokerContext {
  return {
    apis: [],
    config,
    clock: nodeClock,
    resources: new RequestResources(nodeClock.scheduler.requests, new ResponseMemory(128 << 20)),
    internalTopics: { find: () => undefined },
    throttle: { countsTime: false },
    cluster: { metadata: { storeAccess: { isEnabled: false } } },
  } as unknown as BrokerContext
}
