/**
 * Shows the certificates of this broker, with the listeners and ports that use each of them. It reads only
 * their public parts, so no key can reach an answer.
 */

import type { CertificateStatus } from '../../certificates/certificate-status.ts'
import { certificatesIn } from '../../security/key-store/key-store.ts'
import type { CertificateSource } from '../../settings/security/certificate-sources.ts'
import type { ViewContext } from './introspection-view.ts'

type Status = Partial<Omit<CertificateStatus, 'source'>> & { readonly source: CertificateSource }

export function certificates({ context: { cluster, certificates } }: ViewContext) {
  return {
    nodeId: cluster.nodeId,
    certificates: certificateRows(certificates),
    authorities: certificates.renewer?.authorities() ?? [],
    waitsForSwitch: certificates.renewer?.waitsForSwitch ?? false,
  }
}

/** Returns one row for each source that this broker renews, and one for each other certificate. */
export function certificateRows({
  renewer,
  all: inUse,
  byListener,
  byPort,
}: ViewContext['context']['certificates']) {
  const managed = renewer?.status() ?? []
  const isManaged = ({ source }: Status) => managed.some(one => one.source === source)
  const keyOf = (status: Status) => (isManaged(status) ? status.source : status.chain)
  const others = inUse.flatMap(({ status }) => (isManaged(status) ? [] : status))
  const groups = Map.groupBy(others, keyOf).values()
  const all: Status[] = [...managed, ...groups.map(same => same.find(one => one.problem) ?? same[0]!)]
  return all.map(status => {
    const { chain, ...rest } = status
    const [leaf] = certificatesIn(chain ?? '')
    const usersIn = (map: typeof byPort) =>
      [...map].flatMap(([name, tls]) => (keyOf(tls.status) === keyOf(status) ? name : []))
    return {
      ...rest,
      listeners: usersIn(byListener),
      ports: usersIn(byPort),
      names: leaf?.subjectAltName?.split(', ').map(name => name.replace(/^(?:DNS|IP Address):/, '')) ?? [],
      issuer: leaf?.issuer?.replaceAll('\n', ', '),
      serialNumber: leaf?.serialNumber,
      endsAt: leaf?.validToDate.getTime(),
    }
  })
}
