/** Gives a service its view of the broker. This is the only way from a service to the broker's parts. */

import { assert } from '../base/assert.ts'
import type { Address } from '../base/network.ts'
import { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import { SAME_THREAD, type Thread } from '../base/thread.ts'
import type { BlobLogHost } from '../blob-log/node/blob-log-host.ts'
import { findAccessKey } from '../broker/authentication/access-keys.ts'
import { admissionOf, admissionPolicyOf } from '../broker/authentication/admission.ts'
import type { Broker, BrokerStartOptions } from '../broker/broker.ts'
import { leaderLogOf } from '../broker/fetching/leader-log.ts'
import {
  accessContextOf,
  isAllowed,
  isAllowedOnTopic,
  isGranted,
  isGrantedByRules,
} from '../broker/requests/access.ts'
import { NodeRole } from '../cluster/metadata/metadata-records.ts'
import type { PeerMethod } from '../protocol/peer-method.ts'
import { AclOperation } from '../security/acl.ts'
import type { Principal } from '../security/authorizer.ts'
import { announcedEndpoints, type Endpoint } from '../services/endpoints.ts'
import type { OutageControl } from '../services/outages.ts'
import type { Port } from '../services/port.ts'
import {
  type HostAuth,
  type HostTopics,
  PastTopics,
  type RequiredRight,
  type ServiceContext,
  type ServiceHost,
  type ServiceMember,
  type ServiceMembership,
  type UncheckedAccess,
} from '../services/service.ts'
import { SERVICE_LISTENER } from '../settings/listeners.ts'
import { locateBatches } from '../storage/log/locate-batches.ts'
import { authenticateAsListener, canLogIn } from './authentication.ts'
import { sessionsOf } from './sessions.ts'

export interface HostOptions extends Omit<BrokerStartOptions, 'extensions'> {
  /** By default, the broker has its own. */
  pastTopics?: PastTopics
  /** The control over the brokers of a local cluster, for `host.testing`. */
  outages?: OutageControl | undefined
  isDemo?: boolean | undefined
}

/** The ways from one service to the others. */
export interface SiblingServices
  extends Pick<HostAuth, 'requireReach'>,
    Pick<ServiceHost, 'use' | 'servicePorts'> {
  /** Returns the ports that the services have bound, and the one for health. */
  httpPorts(): number[]
  /** Returns the blob logs of all services, and loads their code. */
  blobs(): Promise<BlobLogHost>
}

/** `port` has the endpoints on which the service listens now. */
export function serviceHostOf(
  name: string,
  shared: ServiceContext<never> &
    Pick<ServiceHost, 'readAsset' | 'open'> &
    SiblingServices & { options: HostOptions },
  broker: Broker,
  port: Port | undefined,
): ServiceHost<never> {
  const { context } = broker
  const { options, requireReach, httpPorts, blobs, ...own } = shared
  const sameThread: Thread = { ...SAME_THREAD, run: (task, input) => task.run(input, options.disk) }
  const { outages, pastTopics = new PastTopics(), openThread = () => sameThread } = options
  return {
    ...own,
    name,
    openThread,
    metrics: broker.registry,
    membership: membershipOf(broker, port, () =>
      addressesOf(broker, httpPorts(), options.host.ipAddresses()),
    ),
    auth: authOf(name, broker, port, requireReach),
    topics: topicsOf(name, broker, options),
    testing: {
      allowsFaults: broker.allowsFaults,
      faultsFor: (operation, resource) => context.interceptor?.faultsFor?.(operation, resource),
      outages,
      pastTopics,
      isDemo: options.isDemo === true,
    },
    unchecked: uncheckedAccessTo(broker),
    logger: context.logger,
    tasks: context.tasks,
    backgroundWork: new SchedulingGroup(context.clock, 'background'),
    recordLimitHit: setting => context.limitHits.record<string>(setting),
    ...callsOf(name, broker),
  }
}

function callsOf(service: string, { context }: Broker): Pick<ServiceHost, 'peers' | 'leaders'> {
  const { peers, leaders, metadata } = context.cluster
  // The name tells the receiver which service to load. It also keeps a service from the broker's methods.
  const requireOwn = <Method extends PeerMethod>(method: Method) => {
    assert(method.name.startsWith(`${service}.`), `the name of ${method.name} must begin with "${service}."`)
    return method
  }
  return {
    peers: {
      handle: (method, handler) => peers.handle(requireOwn(method), handler),
      call: (nodeId, method, input, options) => peers.call(nodeId, requireOwn(method), input, options),
    },
    leaders: {
      handle: (method, handler) => leaders.handle(requireOwn(method), handler),
      async call({ topic, index }, method, input, options) {
        if (!metadata.findTopic(topic) && context.internalTopics.find(topic)?.open)
          await context.machines.requireTopic(topic)
        return leaders.call({ topic, index }, requireOwn(method), input, options)
      },
    },
  }
}

function topicsOf(clientId: string, broker: Broker, { disk, openThread }: HostOptions): HostTopics {
  const { context } = broker
  const callerOf = ({ user }: Principal) => ({
    clientId,
    session: { user, listenerName: SERVICE_LISTENER, mute() {} },
  })
  return {
    client: principal => broker.clientFor(principal, { clientId }),
    hasListenerFor: clientHost => admissionOf(clientHost, context).reachable.length > 0,
    chargeFetch: (principal, bytes) => context.throttle.copied(callerOf(principal), bytes),
    async locate(principal, { topicId, partition, offset }) {
      // Another thread cannot see files that are in memory.
      if (openThread && !disk.offload) return undefined
      const source = context.cluster.partitions.findById(topicId, partition)
      if (!source || context.users.hasEnded(principal)) return undefined
      const mayRead = isAllowedOnTopic(accessContextOf(context, principal), AclOperation.READ, source.topic)
      if (!mayRead || context.throttle.limitsFetches(callerOf(principal))) return undefined
      return locateBatches(source.log, offset)
    },
  }
}

function uncheckedAccessTo({ context, introspection, outboundNetwork }: Broker): UncheckedAccess {
  const { memberChanges } = context.cluster.assignments
  return {
    introspection,
    network: outboundNetwork,
    findTopic: topic => context.cluster.metadata.findTopic(topic),
    checkBatch: (topic, batch) => context.cluster.partitions.check(topic, batch),
    leaderLog: (topic, partition) => leaderLogOf(context.cluster.partitions.require(topic, partition)),
    changeCertificates: command => context.certificates.run(command),
    kv: () => context.store.node(),
    changeMember: memberChanges && (change => memberChanges.request(change)),
  }
}

function authOf(
  name: string,
  broker: Broker,
  port: Port | undefined,
  requireReach: HostAuth['requireReach'],
): HostAuth {
  const { context } = broker
  // A request or a stream may outlast its user, whose ACLs remain.
  const { users } = context
  const check = (
    principal: Principal,
    { operation, resource, isOnBlobLog }: RequiredRight,
    isQuiet: boolean,
  ) => {
    if (users.hasEnded(principal)) return false
    const asking = accessContextOf(context, principal)
    if (isOnBlobLog) return isGrantedByRules(asking, operation, resource.name, isQuiet)
    return (isQuiet ? isAllowed : isGranted)(asking, operation, resource.type, resource.name)
  }
  return {
    get needsLogin() {
      return admissionPolicyOf(context).needsLogin
    },
    get isProtected() {
      return admissionPolicyOf(context).isProtected
    },
    isHttpPortReadOnly: context.config.value('loggerhead.console.read.only'),
    authenticate: (request, via) => authenticateAsListener(request, broker, via ?? port?.name),
    canLogIn: caller => canLogIn(caller, context),
    userIdOf: (user, source) => users.idOf(user, source),
    sessions: sessionsOf(name, broker),
    authorize: (principal, right) => check(principal, right, false),
    allows: (principal, right) => check(principal, right, true),
    accessKeys: {
      areNeeded: () => context.cluster.metadata.accessKeys.size > 0 || admissionPolicyOf(context).isProtected,
      find: accessKeyId => findAccessKey(context, accessKeyId),
    },
    requireReach,
    audit: context.audit,
  }
}

/** Implements `ServiceMembership.addresses`. */
function addressesOf({ context, listeners }: Broker, httpPorts: number[], ips: string[]): Address[] {
  const { cluster, config } = context
  const bound = [...listeners, ...(config.quorum ? [config.quorum.listener] : [])]
  const ports = new Set([...httpPorts, ...bound.map(({ port }) => port)])
  const own = ['127.0.0.1', ...ips].flatMap(host => Array.from(ports, port => ({ host, port })))
  const registered = [...cluster.metadata.registrations].flatMap(([nodeId, { listeners }]) =>
    [...listeners, cluster.quorum?.addressOf(nodeId) ?? []].flat(),
  )
  return [...own, ...registered.filter(({ host }) => host !== '').map(({ host, port }) => ({ host, port }))]
}

function membershipOf(
  { context: { cluster, config }, readiness }: Broker,
  port: Port | undefined,
  addresses: ServiceMembership['addresses'],
): ServiceMembership {
  const schemeOf = (protocol: string | undefined) => (protocol === 'SSL' ? 'https' : 'http')
  const own = port ? announcedEndpoints(config, port) : []
  const peerEndpointsOf = (nodeId: number): Endpoint[] | undefined => {
    if (!config.quorum) return undefined
    const address = cluster.quorum?.addressOf(nodeId)
    return address ? [{ ...address, scheme: schemeOf(config.quorum.listener.protocol) }] : []
  }
  const { metadata, assignments } = cluster
  const members = (): ServiceMember[] => {
    const voters = assignments.wantedVoters
    // If the voters are only controllers, clients would otherwise see nothing but observers.
    const showsVotes = voters.some(id => metadata.brokers.has(id))
    const nodes = [...metadata.registrations].filter(([, { roles }]) => roles !== NodeRole.CONTROLLER)
    const all = nodes.map(([nodeId, { listeners, name, roles }]) => {
      const registered = listeners
        .filter(({ name }) => name === port?.registeredAs)
        .map(
          ({ host, port, securityProtocol }) => ({ scheme: schemeOf(securityProtocol), host, port }) as const,
        )
      const endpoints = nodeId === cluster.nodeId ? own : registered
      const state = { hasStarted: roles !== 0, isObserver: showsVotes && !voters.includes(nodeId) }
      return { nodeId, name, ...state, endpoints, peerEndpoints: peerEndpointsOf(nodeId) }
    })
    return all.sort((a, b) => a.nodeId - b.nodeId)
  }
  return {
    clusterId: cluster.clusterId,
    nodeId: cluster.nodeId,
    get hasController() {
      return cluster.controllerId >= 0
    },
    readiness,
    requireLevel: level => metadata.requireLevel(level),
    members,
    addresses,
    traffic: () => cluster.quorum?.traffic ?? [],
  }
}
