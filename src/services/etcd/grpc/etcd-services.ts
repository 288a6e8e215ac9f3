/** Lists the procedures of etcd's API that the store serves. */
import type { Random } from '../../../base/random.ts'
import type { RpcMethod } from '../../../base/rpc.ts'
import { authMethods } from './auth-service.ts'
import { authorizeServices } from './authorize.ts'
import { clusterMethods } from './cluster-service.ts'
import { electionMethods } from './election-service.ts'
import { healthMethods } from './health-service.ts'
import { kvMethods } from './kv-service.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { leaseMethods } from './lease-service.ts'
import { lockMethods } from './lock-service.ts'
import { regionMethods, restoreMethods } from './loggerhead-services.ts'
import { maintenanceMethods } from './maintenance-service.ts'
import { type EtcdMethods, rpcMethodOf } from './method.ts'
import { withReflection } from './reflection-service.ts'
import { requireLeader } from './require-leader.ts'
import { snapshotMethods } from './snapshot-service.ts'
import { type WatchMethodsOptions, watchMethods } from './watch-service.ts'

export interface EtcdServicesOptions extends WatchMethodsOptions {
  readonly random: Random
}

/** Returns the procedures by service. */
export function etcdServices(
  node: KvServingNode,
  options: EtcdServicesOptions,
): Readonly<Record<string, EtcdMethods>> {
  const { random, authorizer } = options
  const services = {
    'etcdserverpb.KV': kvMethods(node, authorizer),
    'etcdserverpb.Lease': leaseMethods(node, random, authorizer),
    'etcdserverpb.Cluster': clusterMethods(node),
    'etcdserverpb.Maintenance': { ...maintenanceMethods(node, options.clock), ...snapshotMethods(node) },
    'etcdserverpb.Watch': watchMethods(node, options),
    'etcdserverpb.Auth': authMethods(node, authorizer),
    'v3lockpb.Lock': lockMethods(node, random, authorizer),
    'v3electionpb.Election': electionMethods(node, random, authorizer),
    'loggerhead.Snapshots': restoreMethods(node),
    'loggerhead.Regions': regionMethods(node),
    'grpc.health.v1.Health': healthMethods(node),
  }
  return requireLeader(authorizeServices(withReflection(services), authorizer, node), node, options.clock)
}

/** Returns the procedures as a server for gRPC needs them. */
export function rpcMethodsOf(services: Readonly<Record<string, EtcdMethods>>): Map<string, RpcMethod> {
  return new Map(
    Object.entries(services).flatMap(([service, methods]) =>
      Object.entries(methods).map(([name, method]) => [`/${service}/${name}`, rpcMethodOf(method)] as const),
    ),
  )
}
