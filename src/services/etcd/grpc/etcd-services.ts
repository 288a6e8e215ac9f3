/** Lists the procedures of etcd's API that the store serves. */
import type { Random } from '../../../base/random.ts'
import type { RpcMethod } from '../../../base/rpc.ts'
import { authMethods } from './auth-service.ts'
import { authorizeServices } from './authorize.ts'
import { clusterMethods } from './cluster-service.ts'
import { healthMethods } from './health-service.ts'
import { kvMethods } from './kv-service.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { leaseMethods } from './lease-service.ts'
import { lockServices, rethrowWithoutStatus } from './lock-services.ts'
import { regionMethods, restoreMethods } from './loggerhead-services.ts'
import { maintenanceMethods } from './maintenance-service.ts'
import { type EtcdServices, mapMethods, rpcMethodOf, wrapCalls } from './method.ts'
import { withReflection } from './reflection-service.ts'
import { requireLeader } from './require-leader.ts'
import { snapshotMethods } from './snapshot-service.ts'
import { type WatchMethodsOptions, watchMethods } from './watch-service.ts'

export interface EtcdServicesOptions extends WatchMethodsOptions {
  readonly random: Random
}

/** Returns the procedures by service. */
export function etcdServices(node: KvServingNode, options: EtcdServicesOptions): EtcdServices {
  const { random, authorizer } = options
  const locks = lockServices(node, random, authorizer)
  const services = {
    'etcdserverpb.KV': kvMethods(node, authorizer),
    'etcdserverpb.Lease': leaseMethods(node, random, authorizer),
    'etcdserverpb.Cluster': clusterMethods(node),
    'etcdserverpb.Maintenance': {
      ...maintenanceMethods(node, options.clock),
      ...snapshotMethods(node, authorizer.accounts),
    },
    'etcdserverpb.Watch': watchMethods(node, options),
    'etcdserverpb.Auth': authMethods(node, authorizer),
    ...locks,
    'loggerhead.Snapshots': restoreMethods(node, random, authorizer),
    'loggerhead.Regions': regionMethods(node),
    'grpc.health.v1.Health': healthMethods(node),
  }
  const guarded = authorizeServices(withReflection(services), authorizer, node)
  const served = mapMethods(guarded, (method, service) =>
    service in locks ? wrapCalls(method, call => call.catch(rethrowWithoutStatus)) : method,
  )
  return requireLeader(served, node, options.clock)
}

/** Returns the procedures as a server for gRPC needs them. */
export function rpcMethodsOf(services: EtcdServices): Map<string, RpcMethod> {
  return new Map(
    Object.entries(services).flatMap(([service, methods]) =>
      Object.entries(methods).map(([name, method]) => [`/${service}/${name}`, rpcMethodOf(method)] as const),
    ),
  )
}
