/** Lists the procedures of etcd's API that the store serves. */
import type { Random } from '../../base/random.ts'
import type { RpcMethod } from '../../base/rpc.ts'
import { authMethods } from './auth-methods.ts'
import { clusterMethods } from './cluster-methods.ts'
import { electionMethods } from './election-methods.ts'
import { guardServices } from './guard.ts'
import { healthMethods } from './health-methods.ts'
import { kvMethods } from './kv-methods.ts'
import { leaseMethods } from './lease-methods.ts'
import { lockMethods } from './lock-methods.ts'
import { maintenanceMethods } from './maintenance-methods.ts'
import { type EtcdMethods, rpcMethodOf } from './method.ts'
import { withReflection } from './reflection-methods.ts'
import { requireLeader } from './require-leader.ts'
import { restoreMethods } from './restore-methods.ts'
import { snapshotMethods } from './snapshot-methods.ts'
import type { StoreNode } from './store-node.ts'
import { type WatchMethodsOptions, watchMethods } from './watch-methods.ts'

export interface EtcdServicesOptions extends WatchMethodsOptions {
  readonly random: Random
}

/** Returns the procedures by service. */
export function etcdServices(
  node: StoreNode,
  options: EtcdServicesOptions,
): Readonly<Record<string, EtcdMethods>> {
  const { random, gate } = options
  const services = {
    'etcdserverpb.KV': kvMethods(node, gate),
    'etcdserverpb.Lease': leaseMethods(node, random),
    'etcdserverpb.Cluster': clusterMethods(node),
    'etcdserverpb.Maintenance': { ...maintenanceMethods(node, options.clock), ...snapshotMethods(node) },
    'etcdserverpb.Watch': watchMethods(node, options),
    'etcdserverpb.Auth': authMethods(node, gate),
    'v3lockpb.Lock': lockMethods(node, random),
    'v3electionpb.Election': electionMethods(node, random),
    'loggerhead.Snapshots': restoreMethods(node),
    'grpc.health.v1.Health': healthMethods(node),
  }
  return withReflection(requireLeader(guardServices(services, gate, node), node, options.clock))
}

/** Returns the procedures as a server for gRPC needs them. */
export function rpcMethodsOf(services: Readonly<Record<string, EtcdMethods>>): Map<string, RpcMethod> {
  return new Map(
    Object.entries(services).flatMap(([service, methods]) =>
      Object.entries(methods).map(([name, method]) => [`/${service}/${name}`, rpcMethodOf(method)] as const),
    ),
  )
}
