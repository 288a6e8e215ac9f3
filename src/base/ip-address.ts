/**
 * Converts IP addresses to a canonical spelling, so that equal addresses are equal strings. An IPv4 address
 * is spelled like `1.2.3.4`, and an IPv6 address in the short form of RFC 5952. An IPv4 address that is
 * embedded in IPv6 (`::ffff:1.2.3.4`) is converted to IPv4.
 */

/** Returns the canonical spelling of an address, or undefined if the text is not an address. */
export function canonicalIp(text: string): string | undefined {
  const [address = ''] = text.split('%') // removes the zone of a link-local address, such as `%eth0`
  return address.includes(':') ? canonicalIpv6(address) : canonicalIpv4(address)
}

/**
 * Checks and converts an IPv4 address. Does not use `URL`, which would also accept `10.1` and `0x0a000001`,
 * and would read numbers with leading zeros as octal.
 */
function canonicalIpv4(text: string): string | undefined {
  const parts = text.split('.')
  const isAddress = parts.length === 4 && parts.every(part => /^\d{1,3}$/.test(part) && Number(part) <= 255)
  return isAddress ? parts.map(Number).join('.') : undefined
}

/**
 * Checks and converts an IPv6 address by means of `URL`. Text with characters that cannot occur in an IPv6
 * address is refused first, because such a character could end the host name in the URL.
 */
function canonicalIpv6(text: string): string | undefined {
  const host = /^[\da-f:.]+$/i.test(text) ? URL.parse(`http://[${text}]`)?.hostname.slice(1, -1) : undefined
  const mapped = /^::ffff:([\da-f]+):([\da-f]+)$/.exec(host ?? '')
  if (!mapped) return host
  const [high, low] = mapped.slice(1).map(group => Number.parseInt(group, 16)) as [number, number]
  return [high >> 8, high & 0xff, low >> 8, low & 0xff].join('.')
}

/**
 * Returns the network of an address. A client with IPv6 can choose any address of its network, so there the
 * first 64 bits count. With IPv4, the network is the address.
 */
export function networkOf(text: string): string {
  const address = canonicalIp(text) ?? text
  if (!address.includes(':')) return address
  return groupsOf(address)
    .slice(0, GROUPS / 2)
    .join(':')
}

/** Returns the 4 or 16 bytes of a canonical address. */
function bytesOfIp(address: string): number[] {
  if (!address.includes(':')) return address.split('.').map(Number)
  const groups = groupsOf(address).map(group => Number.parseInt(group, 16))
  return groups.flatMap(group => [group >> 8, group & 0xff])
}

/** Returns all groups of a canonical IPv6 address. */
function groupsOf(address: string): string[] {
  const [start = [], end] = address.split('::').map(part => (part === '' ? [] : part.split(':')))
  const zeros = end ? Array(GROUPS - start.length - end.length).fill('0') : []
  return [...start, ...zeros, ...(end ?? [])]
}

/**
 * Returns the prefix of an address, or of a range in CIDR notation such as `10.0.0.0/8`: the version of IP,
 * followed by the bits that count. So an address is in a range if its prefix begins with that of the range.
 * Returns undefined if the text is neither.
 */
export function ipPrefixOf(text: string): string | undefined {
  const [, given = '', length] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const address = canonicalIp(given)
  if (address === undefined) return undefined
  const isIpv6 = address.includes(':')
  const bits = bytesOfIp(address)
    .map(byte => byte.toString(2).padStart(8, '0'))
    .join('')
  // The length of an IPv4 range that is embedded in IPv6 includes the 96 bits in front of it.
  const count =
    length === undefined ? bits.length : Number(length) - (!isIpv6 && given.includes(':') ? 96 : 0)
  return count >= 0 && count <= bits.length ? `${isIpv6 ? 6 : 4}${bits.slice(0, count)}` : undefined
}

/** Number of groups in an IPv6 address. */
const GROUPS = 8

/** Returns whether a connection with this address comes from the same machine. */
export function isLoopbackIp(address: string): boolean {
  return address === '::1' || address.startsWith('127.')
}

/** The names under which every machine reaches itself. */
export const LOCAL_HOSTS: readonly string[] = ['localhost', '127.0.0.1', '::1']
