import { expect, test } from 'vitest'
import { validateSinkAddress, validateSinkUrl } from './sink-address.ts'

const RULES = {
  production: { allowedNetworks: [], isDevelopment: false },
  development: { allowedNetworks: [], isDevelopment: true },
  open: { allowedNetworks: ['0.0.0.0/0', '::/0'], isDevelopment: false },
}

test.each([
  ['production development open', '8.8.8.8 172.32.0.0 100.128.0.0 223.255.255.255 2606:4700::1111'],
  ['development open', '127.0.0.1 127.9.9.9 ::1 10.0.0.1 172.31.255.255 192.168.0.1 fd12::1'],
  ['open', '100.64.0.1 198.18.0.1 240.0.0.1 192.0.2.1 2001:db8::1 fec0::1 64:ff9b::808:808'],
  ['', '169.254.169.254 fe80::1%eth0 168.63.129.16 100.100.100.200 fd00:ec2::254 0.0.0.0 0.1.2.3 ::'],
  ['', '224.0.0.1 255.255.255.255 ff02::1 example.com 8.8.8.8/8 0x7f.1'],
  ['', '::ffff:8.8.8.8 ::ffff:7f00:1 ::7f00:1 ::ffff:0:7f00:1 2002:7f00:1:: 2001::1 64:ff9b::a9fe:a9fe'],
])('the rules [%s] allow %s', (expected, ips) => {
  for (const ip of ips.split(' ')) {
    const allowing = Object.entries(RULES).filter(([, rules]) => validateSinkAddress(ip, rules) === undefined)
    expect(allowing.map(([name]) => name).join(' '), ip).toBe(expected)
  }
})

test('a range opens only its own addresses, and the refusal names the setting', () => {
  const rules = { allowedNetworks: ['10.1.0.0/16', '64:ff9b::/96'], isDevelopment: false }
  const refusal = 'a private address: to allow it, add its range to loggerhead.events.push.allowed.networks'
  const problems = ['10.1.2.3', '10.2.0.1', '64:ff9b::a01:203', '64:ff9b::a02:1'].map(ip =>
    validateSinkAddress(ip, rules),
  )
  expect(problems).toEqual([undefined, refusal, undefined, refusal])
})

test('a sink is a URL of HTTP or HTTPS without a password', () => {
  expect(validateSinkUrl('https://billing.example/hook?a=b')).toBeUndefined()
  for (const text of ['', 'billing.example', 'file:///etc/passwd', 'gopher://a', 'http://a:0'])
    expect(validateSinkUrl(text)).toMatch('must be a URL')
  expect(validateSinkUrl('https://ada:secret@billing.example')).toMatch('must not contain a user or password')
})
