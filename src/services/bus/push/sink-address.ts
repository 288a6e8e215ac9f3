/**
 * Decides which addresses a sink may have. The creator of a subscription chooses where the broker connects,
 * and sees the start of the response. Without these rules, that would be a way into the broker's own network
 * (server-side request forgery). The ranges are those of IANA's registries of special-purpose addresses.
 *
 *     public                       always allowed
 *     loopback, private            allowed in development, or if the operator opens the range
 *     shared, reserved, NAT64      allowed if the operator opens the range
 *     link-local and the rest      never allowed
 *
 * Invariant: an address that these rules do not understand is refused.
 */
import { canonicalIp, ipPrefixOf } from '../../../base/ip-address.ts'

export const ALLOWED_NETWORKS = 'loggerhead.events.push.allowed.networks'

export interface AddressRules {
  /** Addresses, or ranges in CIDR notation. */
  readonly allowedNetworks: readonly string[]
  readonly isDevelopment: boolean
}

type Access = 'always' | 'development' | 'opened' | 'never'

const NAT64 = '64:ff9b::/96'

/** The first row with a matching range counts. */
const ROWS: readonly (readonly [kind: string, access: Access, ranges: string])[] = [
  ['a link-local address', 'never', '169.254.0.0/16 fe80::/10'],
  // Azure, Alibaba, Oracle, Amazon and Google have them outside the link-local range.
  [
    "the address of a cloud's metadata service",
    'never',
    '168.63.129.16 100.100.100.200 192.0.0.192 fd00:ec2::/32 fd20:ce::254',
  ],
  ['a loopback address', 'development', '127.0.0.0/8 ::1'],
  // A connection to one of these reaches this machine.
  ['an unspecified address', 'never', '0.0.0.0/8 ::'],
  ['a multicast or broadcast address', 'never', '224.0.0.0/4 255.255.255.255 ff00::/8'],
  ['an IPv4 address inside IPv6', 'never', '::/64 64:ff9b:1::/48 2001::/32 2002::/16'],
  ['a NAT64 address', 'opened', NAT64],
  ['a private address', 'development', '10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 fc00::/7'],
  ['a shared address (100.64.0.0/10)', 'opened', '100.64.0.0/10'],
  ['a reserved address', 'opened', '192.0.0.0/24 192.88.99.0/24 198.18.0.0/15 240.0.0.0/4 2001::/23'],
  [
    'an address reserved for documentation',
    'opened',
    '192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 2001:db8::/32 3fff::/20',
  ],
  ['a public address', 'always', '0.0.0.0/0 2000::/3'],
  ['a reserved address', 'opened', '::/0'],
]

const RANGES = ROWS.flatMap(([kind, access, ranges]) =>
  ranges.split(' ').map(range => ({ kind, access, range, prefix: ipPrefixOf(range)! })),
)

/** Returns why no sink may have an IP address, as words that follow "has". Returns undefined if one may. */
export function validateSinkAddress(ip: string, rules: AddressRules): string | undefined {
  const bits = ip.includes('/') ? undefined : ipPrefixOf(ip)
  if (bits === undefined) return 'no IP address'
  // The prefix of a mapped address is that of the IPv4 address in it.
  if (ip.includes(':') && !canonicalIp(ip)!.includes(':'))
    return 'an IPv4 address inside IPv6, which is never allowed for a sink'
  const { kind, access, range } = RANGES.find(({ prefix }) => bits.startsWith(prefix))!
  if (access === 'never') return `${kind}, which is never allowed for a sink`
  if (access === 'always' || (access === 'development' && rules.isDevelopment)) return undefined
  if (!rules.allowedNetworks.some(network => bits.startsWith(ipPrefixOf(network)!)))
    return `${kind}: to allow it, add its range to ${ALLOWED_NETWORKS}`
  return range === NAT64 ? validateSinkAddress(ipv4AtEndOf(bits), rules) : undefined
}

function ipv4AtEndOf(bits: string): string {
  const bytes = bits.slice(-32).match(/.{8}/g)!
  return bytes.map(byte => Number.parseInt(byte, 2)).join('.')
}

/** Returns why a text is no URL of a sink, or undefined if it is one. */
export function validateSinkUrl(text: string): string | undefined {
  const url = URL.parse(text)
  if (!url || !/^https?:$/.test(url.protocol) || url.port === '0')
    return 'the sink must be a URL such as https://billing.example/hook'
  // Unlike the headers, the URL is shown to all who may describe the subscription.
  if (url.username || url.password)
    return 'the sink URL must not contain a user or password: put them in "headers"'
  return undefined
}
