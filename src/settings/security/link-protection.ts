/**
 * Finds settings that protect the traffic between brokers, while the links between the nodes lack that
 * protection. Such a node must not start.
 *
 * Apache Kafka replicates records on the listener in `inter.broker.listener.name`, and so its users often
 * leave the controller listener open. Our nodes replicate on the controller listener.
 */
import { shownSetting } from '../cluster-warnings.ts'
import { hasSasl, hasTls, type ListenerConfig, parseProtocolMap } from '../listeners.ts'
import type { StartupSettings } from '../startup-settings.ts'

const NAME = 'inter.broker.listener.name'
const PROTOCOL = 'security.inter.broker.protocol'
const SET_SECRET =
  'set loggerhead.cluster.secret (LOGGERHEAD_CLUSTER_SECRET) to the same long random value on every node'

/** The settings for brokers in one process or under one supervisor, which to their user are one broker. */
export const INTERNAL_LINKS = { [NAME]: '', [PROTOCOL]: 'PLAINTEXT' } as const

export function linkProblems(settings: StartupSettings): string[] {
  const { quorum } = settings
  // With TLS, the nodes also authenticate each other.
  if (!quorum || hasTls(quorum.listener)) return []
  const { name, protocol } = quorum.listener
  // A node that is only a controller lacks the listener, but has it in the map.
  const protocols = parseProtocolMap(settings.value('listener.security.protocol.map'))
  const findDemand = (pattern: RegExp) => {
    if (pattern.test(protocols.get(settings.value(NAME)?.toUpperCase() ?? '') ?? '')) return NAME
    return pattern.test(settings.text(PROTOCOL)!) ? PROTOCOL : undefined
  }
  const forTls = findDemand(/SSL$/)
  if (forTls)
    return [
      `${shownSetting(settings, forTls)} specifies encryption, but brokers replicate all records over the ` +
        `listener ${name}, which is not encrypted: set ${name}:${protocol.replace('PLAINTEXT', 'SSL')} in ` +
        'listener.security.protocol.map. In a running cluster, also set ' +
        'loggerhead.cluster.tls.optional=true until all nodes have switched (see docs/guides/cluster.md)',
    ]
  if (quorum.secret !== null) return []
  const hasRules = settings.value('authorizer.class.name') !== ''
  const { listeners } = settings
  const isClosed = listeners.length > 0 && listeners.every(one => requiresLogin(one, settings))
  const forLogin = findDemand(/^SASL/) ?? (hasRules ? 'authorizer.class.name' : isClosed && 'listeners')
  if (!forLogin) return []
  return [
    `${shownSetting(settings, forLogin)} restricts access, but any process on this machine could join the ` +
      `cluster over the listener ${name}, and read all records: ${SET_SECRET}`,
  ]
}

function requiresLogin(listener: ListenerConfig, settings: StartupSettings): boolean {
  return (
    hasSasl(listener) ||
    (hasTls(listener) && settings.valueFor(listener.name, 'ssl.client.auth') === 'required')
  )
}
