import { expect, test } from 'vitest'
import { canonicalIp, ipPrefixOf, networkOf } from './ip-address.ts'

test.each([
  ['1.2.3.4', '1.2.3.4'],
  ['010.0.0.1', '10.0.0.1'],
  ['::1', '::1'],
  ['::', '::'],
  ['2001:DB8::00A0:1', '2001:db8::a0:1'],
  ['2001:db8:0:0:0:0:a0:1', '2001:db8::a0:1'],
  ['fe80::1%eth0', 'fe80::1'],
  ['::ffff:10.1.2.3', '10.1.2.3'],
  ['::ffff:a01:203', '10.1.2.3'],
  ['64:ff9b::1.2.3.4', '64:ff9b::102:304'],
])('%s is normalized to %s', (text, canonical) => {
  expect(canonicalIp(text)).toBe(canonical)
})

test.each([
  '',
  'localhost',
  '1.2.3',
  '1.2.3.256',
  '1.2.3.4.5',
  '1.2.3.x',
  ':::',
  '1::2::3',
  '1:2:3:4:5:6:7',
  '1:2:3:4:5:6:7:8:9',
  '1:2:3:4::5:6:7:8',
  '12345::',
  'g::',
  '1.2.3.4::',
  '::1.2.3.999',
  '::1]/',
  '::1]:80@[::2',
])('%j is not an address', text => {
  expect(canonicalIp(text)).toBeUndefined()
})

test.each([
  ['1.2.3.4', '1.2.3.4'],
  ['::ffff:1.2.3.4', '1.2.3.4'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
  ['2001:db8::1', '2001:db8:0:0'],
  ['2001:db8:1:2::', '2001:db8:1:2'],
  ['::1', '0:0:0:0'],
  ['localhost', 'localhost'],
])('%s is in the network %s', (address, network) => {
  expect(networkOf(address)).toBe(network)
})

test.each([
  ['10.0.0.0/8', '10.255.255.255', '11.0.0.0'],
  ['10.1.2.77/26', '10.1.2.64', '10.1.2.128'],
  ['10.0.0.1/32', '::ffff:10.0.0.1', '10.0.0.0'],
  ['0.0.0.0/0', '200.1.2.3', '::1'],
  ['::/0', 'fe80::1', '10.0.0.1'],
  ['2001:DB8::/33', '2001:db8:7fff::1', '2001:db8:8000::'],
  ['::ffff:10.0.0.0/104', '10.9.9.9', '11.0.0.0'],
])('the range %s has %s, but not %s', (range, inside, outside) => {
  const has = (address: string) => ipPrefixOf(address)!.startsWith(ipPrefixOf(range)!)
  expect([has(inside), has(outside)]).toEqual([true, false])
})

test('a range needs an address and a length that fits it', () => {
  const texts = ['10.0.0.0/33', '::/129', '10.0.0.0/', '10.0.0.0/-1', '10.0/8', '/8', 'pc/8', '10.0.0.0/8/8']
  expect(texts.filter(ipPrefixOf)).toEqual([])
})
