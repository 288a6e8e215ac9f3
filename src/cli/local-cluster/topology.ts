/**
 * The two kinds of brokers that the supervisor can run. Those of `--nodes` act as separate machines, for
 * trying a cluster out. Those of `--workers` share one host, so that it uses all its cores.
 *
 * Brokers have numbers from 1 on, which name their folders. Their ids and their ports count up with them.
 */
import type { World } from '../../base/world.ts'
import type { Config } from '../../settings/load.ts'
import { INTERNAL_LINKS } from '../../settings/security/link-protection.ts'
import { findSecuredListener } from '../../settings/security/secured-listener.ts'
import { type ConfigOptions, configFrom, sourcesOf } from '../config-options.ts'
import { UsageError } from '../failure.ts'
import type { ClusterShape, LocalClusterIdentity } from './cluster-folder.ts'
import { freePorts, requireFree } from './free-ports.ts'
import { choosePorts, clusterSettings, dependentSettings, type NodeSettings } from './node-settings.ts'
import { dependentWorkerSettings, portsOf, requireRoomForPorts, workerSettings } from './worker-settings.ts'

export interface ClusterTopology extends ClusterShape {
  /** The settings of the user, if they are valid without those of the cluster. */
  readonly userConfig: Config | undefined
  /** Returns the settings that make a broker part of the cluster. They override those of the user. */
  clusterSettings(number: number): NodeSettings
  /** Returns the other settings of a broker. `config` has all settings of the first one so far. */
  dependentSettings(number: number, config: Config, identity: LocalClusterIdentity): NodeSettings
  /** Throws the error of the operating system if a port for clients is in use. */
  requireFreePorts(config: Config): Promise<void>
}

export async function nodesTopology(
  count: number,
  options: ConfigOptions,
  world: World,
): Promise<ClusterTopology> {
  const { host: _host, port: _port, ...others } = options
  const secured = findSecuredListener(await sourcesOf(others))
  if (secured)
    throw new UsageError(
      `${secured.text}, but --nodes would replace the listeners with unauthenticated ones: use --workers, ` +
        'which keeps them, or remove the setting',
    )
  const ports = await choosePorts(count, options.port, wanted => freePorts(world, wanted))
  return {
    kind: 'nodes',
    count,
    firstId: 1,
    isWhole: true,
    userConfig: undefined,
    // `--tls` may encrypt the listener for clients alone, so it must not count as the one between brokers.
    clusterSettings: number => ({
      ...clusterSettings(number, ports, options.host),
      'inter.broker.listener.name': '',
    }),
    dependentSettings,
    requireFreePorts: config => requireFree(world.network, config.listeners[0]!.bindHosts, ports.clients),
  }
}

export async function workersTopology(
  count: number,
  options: ConfigOptions,
  world: World,
): Promise<ClusterTopology> {
  const config = await configFrom(options)
  requireRoomForPorts(config, count)
  const first = String(config.listeners[0]!.port)
  const { controllers } = await choosePorts(count, first, wanted => freePorts(world, wanted))
  const workers = { config, machineName: world.host.machineName, controllerPorts: controllers }
  return {
    kind: 'workers',
    count,
    firstId: config.nodeId,
    isWhole: config.quorum === null,
    userConfig: config,
    clusterSettings: number => ({
      ...workerSettings(number, workers),
      ...(!config.quorum && INTERNAL_LINKS),
    }),
    dependentSettings: (number, _, identity) => dependentWorkerSettings(number, config, identity),
    async requireFreePorts() {
      for (const one of config.listeners) await requireFree(world.network, one.bindHosts, portsOf(one, count))
    },
  }
}
