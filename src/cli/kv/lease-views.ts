/** The output of `lease`. The JSON has the fields of the header beside those of the answer. */
import type { DecodedMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type {
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
} from '../../services/etcd/grpc/lease-service.ts'
import { goQuote } from './go-text.ts'
import { headerFields, headerJson, leaseText } from './header-view.ts'
import type { EtcdctlView } from './output.ts'

export function grantView(
  { header, id, ttl, error }: DecodedMessage<typeof LeaseGrantResponse>,
  isHex: boolean,
): EtcdctlView {
  return {
    simple: () => [`lease ${leaseText(id)} granted with TTL(${ttl}s)`],
    fields: () => [...headerFields(header, isHex), `"ID" : ${leaseText(id, isHex)}`, `"TTL" : ${ttl}`],
    json: () => ({ ...headerJson(header), ID: id, TTL: ttl, Error: error }),
  }
}

export function keepAliveView(
  { header, id, ttl }: DecodedMessage<typeof LeaseKeepAliveResponse>,
  isHex: boolean,
): EtcdctlView {
  return {
    simple: () => [`lease ${leaseText(id)} keepalived with TTL(${ttl})`],
    fields: () => [...headerFields(header, isHex), `"ID" : ${leaseText(id, isHex)}`, `"TTL" : ${ttl}`],
    json: () => ({ ...headerJson(header), ID: id, TTL: ttl }),
  }
}

export function timeToLiveView(
  { header, id, ttl, grantedTtl, keys }: DecodedMessage<typeof LeaseTimeToLiveResponse>,
  { isHex, hasKeys }: { isHex: boolean; hasKeys: boolean },
): EtcdctlView {
  return {
    simple() {
      if (grantedTtl === 0 && ttl === -1) return [`lease ${leaseText(id)} already expired`]
      const text = `lease ${leaseText(id)} granted with TTL(${grantedTtl}s), remaining(${ttl}s)`
      return [hasKeys ? `${text}, attached keys([${keys.join(' ')}])` : text]
    },
    fields: () => [
      ...headerFields(header, isHex),
      `"ID" : ${leaseText(id, isHex)}`,
      `"TTL" : ${ttl}`,
      `"GrantedTTL" : ${grantedTtl}`,
      ...keys.map(key => `"Key" : ${goQuote(key)}`),
    ],
    json: () => ({
      ...headerJson(header),
      id,
      ttl,
      'granted-ttl': grantedTtl,
      keys: keys.length > 0 ? keys.map(key => key.toString('base64')) : null,
    }),
  }
}

export function leasesView(
  { header, leases }: DecodedMessage<typeof LeaseLeasesResponse>,
  isHex: boolean,
): EtcdctlView {
  return {
    simple: () => [`found ${leases.length} leases`, ...leases.map(({ id }) => leaseText(id))],
    fields: () => [
      ...headerFields(header, isHex),
      ...leases.map(({ id }) => `"ID" : ${leaseText(id, isHex)}`),
    ],
    json: () => ({ ...headerJson(header), leases: leases.map(({ id }) => ({ id })) }),
  }
}
