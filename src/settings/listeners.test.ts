import { expect, test } from 'vitest'
import { type ListenerTexts, parseListeners } from './listeners.ts'

const protocolMap = 'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT'

function parse(listeners: string[], more: Partial<ListenerTexts> = {}) {
  return parseListeners({
    listeners,
    advertised: null,
    advertisedHost: null,
    protocolMap,
    controllerNames: [],
    interBrokerName: null,
    isBroker: true,
    cluster: null,
    needsCertificate: name => name === 'MTLS',
    ...more,
  })
}

const only = (listener: string, more: Partial<ListenerTexts> = {}) => parse([listener], more).listeners[0]!

test('localhost binds both loopback addresses, and advertises the address that the client used', () => {
  expect(only('PLAINTEXT://localhost:9092')).toEqual({
    name: 'PLAINTEXT',
    protocol: 'PLAINTEXT',
    host: 'localhost',
    port: 9092,
    bindHosts: ['127.0.0.1', '::1'],
    advertised: null,
  })
})

test('an empty host binds every address', () => {
  expect(only('PLAINTEXT://:0')).toMatchObject({ bindHosts: [''], port: 0, advertised: null })
})

test('a host can be an IPv4 address, an IPv6 address or a name', () => {
  expect(only('PLAINTEXT://0.0.0.0:1').bindHosts).toEqual(['0.0.0.0'])
  expect(only('PLAINTEXT://[::1]:1').bindHosts).toEqual(['::1'])
  expect(only('PLAINTEXT://[fe80::1%eth0]:1').bindHosts).toEqual(['fe80::1%eth0'])
  expect(only('PLAINTEXT://kafka-1.example_net:1').bindHosts).toEqual(['kafka-1.example_net'])
})

test('advertises a host name, but not an address', () => {
  expect(only('PLAINTEXT://kafka:9092').advertised).toEqual({ host: 'kafka', port: 9092 })
  expect(only('PLAINTEXT://10.0.0.7:9092').advertised).toBeNull()
})

test('advertises the host for all listeners, unless a listener has its own', () => {
  const advertisedHost = 'localhost'
  expect(only('PLAINTEXT://:9092', { advertisedHost }).advertised).toEqual({ host: 'localhost', port: 9092 })
  expect(only('PLAINTEXT://kafka:9092', { advertisedHost }).advertised).toEqual({ host: 'kafka', port: 9092 })
  const { listeners } = parse(['INSIDE://:9092', 'OUTSIDE://:9093'], {
    advertised: ['OUTSIDE://kafka.example:9093'],
    advertisedHost,
    protocolMap: 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT',
  })
  expect(listeners.map(listener => listener.advertised)).toEqual([
    null,
    { host: 'kafka.example', port: 9093 },
  ])
})

test('advertises the address in advertised.listeners', () => {
  const { listeners } = parse(['INSIDE://:9092', 'OUTSIDE://:9093'], {
    advertised: ['inside://kafka:9092', 'OUTSIDE://[2001:db8::1]:19093'],
    protocolMap: 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT',
  })
  expect(listeners.map(({ name, advertised }) => [name, advertised])).toEqual([
    ['INSIDE', { host: 'kafka', port: 9092 }],
    ['OUTSIDE', { host: '2001:db8::1', port: 19093 }],
  ])
})

test('an advertised port without a host belongs to the address that the client used', () => {
  expect(only('PLAINTEXT://:9092', { advertised: ['PLAINTEXT://:19092'] }).advertised).toEqual({
    host: '',
    port: 19092,
  })
})

test('does not open listeners for controllers, and logs that', () => {
  const { listeners, notices } = parse(['PLAINTEXT://localhost:9092', 'CONTROLLER://localhost:9093'], {
    controllerNames: ['CONTROLLER'],
    advertised: ['CONTROLLER://localhost:9093'],
  })
  expect(listeners.map(({ name }) => name)).toEqual(['PLAINTEXT'])
  expect(notices).toEqual([
    'CONTROLLER://localhost:9093 is a controller listener and is not opened: this node runs alone. To let others join it, set loggerhead.cluster.secret and controller.quorum.voters',
  ])
})

test('logs that a listener is open to other machines', () => {
  expect(
    parse(['PLAINTEXT://localhost:1', 'SSL://127.0.0.2:2'], {
      protocolMap: 'PLAINTEXT:PLAINTEXT,SSL:PLAINTEXT',
    }).notices,
  ).toEqual([])
  expect(parse(['PLAINTEXT://:9092']).notices).toEqual([
    'PLAINTEXT://:9092 is open to everyone who can reach it: it does not require authentication',
  ])
  const withTls = parse(['SSL://:9093', 'MTLS://:9094', 'SASL_SSL://:9095'], {
    protocolMap: `${protocolMap},MTLS:SSL`,
  })
  expect(withTls.notices).toEqual([
    'SSL://:9093 is open to everyone who can reach it: it does not require authentication',
  ])
})

test.each([
  ['PLAINTEXT//localhost:9092', 'must be NAME://HOST:PORT'],
  ['PLAINTEXT://localhost', 'must be NAME://HOST:PORT'],
  ['PLAINTEXT://localhost:70000', 'the port must not exceed 65535'],
  ['PLAINTEXT://::1:9092', 'must be NAME://HOST:PORT'],
  ['MINE://:9093', 'add MINE:PLAINTEXT to listener.security.protocol.map'],
])('refuses the listener %s', (listener, problem) => {
  expect(() => parse([listener])).toThrow(problem)
})

test('refuses two listeners with the same name or port', () => {
  expect(() => parse(['PLAINTEXT://:1', 'PLAINTEXT://:2'])).toThrow('two listeners named PLAINTEXT')
  expect(() => parse(['PLAINTEXT://:1', 'SSL://:1'])).toThrow('port 1 twice')
})

test('refuses settings without a listener for clients', () => {
  expect(() => parse(['CONTROLLER://:9093'], { controllerNames: ['CONTROLLER'] })).toThrow(
    'no listener for clients',
  )
})

test.each([
  ['PLAINTEXT://0.0.0.0:9092', 'clients cannot connect to that address'],
  ['OTHER://kafka:9092', 'does not define that name'],
])('refuses to advertise %s', (advertised, problem) => {
  expect(() => parse(['PLAINTEXT://:9092'], { advertised: [advertised] })).toThrow(problem)
})

test('refuses an unknown protocol', () => {
  expect(() => parse(['A://:1'], { protocolMap: 'A:TLS' })).toThrow('contains A:TLS: must be NAME:PROTOCOL')
})

test('refuses an inter.broker.listener.name that is not a listener', () => {
  expect(() => parse(['PLAINTEXT://:1'], { interBrokerName: 'INSIDE' })).toThrow('must be one of PLAINTEXT')
})
