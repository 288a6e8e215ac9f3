import { expect, test } from 'vitest'
import { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { allSettings } from '../../services/catalogue.ts'
import { defaultFactorOf } from '../../settings/default-replication.ts'
import { loadConfig } from '../../settings/load.ts'
import type { NodeSettings } from './node-settings.ts'
import {
  dependentWorkerSettings,
  parseWorkers,
  requireRoomForPorts,
  workerSettings,
} from './worker-settings.ts'

const load = (overrides: NodeSettings) => loadConfig({ table: allSettings(), overrides })
const identity = { kind: 'workers', nodes: 3, clusterId: 'turtles', secret: 'shell' } as const

/** Returns the settings with which the third of three workers starts. */
function thirdWorker(own: NodeSettings) {
  const config = load(own)
  const workers = { config, machineName: 'big-machine', controllerPorts: [5001, 5002, 5003] }
  return load({ ...own, ...workerSettings(3, workers), ...dependentWorkerSettings(3, config, identity) })
}

const OF_CLUSTER = {
  'node.id': 21,
  listeners: 'PLAINTEXT://:9092,CONTROLLER://:9192',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': '11@a:9192,21@b:9192,22@b:9193,23@b:9194,31@c:9192',
  'loggerhead.cluster.secret': 'shared',
}

test('the workers of a single machine form a cluster in which everything has one replica', () => {
  const worker = thirdWorker({ listeners: 'PLAINTEXT://:9092', 'log.dirs': '/a,/b' })
  expect(worker).toMatchObject({ nodeId: 3, logDirs: ['/a/3', '/b/3'] })
  expect(worker.listeners).toMatchObject([{ port: 9094, advertised: { host: 'big-machine', port: 9094 } }])
  expect(worker.quorum).toMatchObject({
    listener: { port: 5003 },
    servers: [{ nodeId: 1 }, {}, { nodeId: 3 }],
  })
  expect(worker.value('loggerhead.node.host')).toBe('big-machine')
  for (const topic of ['default', 'offsets.topic', 'transaction.state.log'] as const)
    expect(worker.value(`${topic}.replication.factor`)).toBe(1)
  expect(defaultFactorOf(worker, new MetadataImage())).toBe(1)
})

test('all listeners keep their protocol, and their advertised ports count up too', () => {
  const { listeners } = thirdWorker({
    listeners: 'INSIDE://localhost:9092,OUTSIDE://:9192',
    'advertised.listeners': 'OUTSIDE://kafka.example:443',
    'listener.security.protocol.map': 'INSIDE:PLAINTEXT,OUTSIDE:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
  })
  expect(listeners).toMatchObject([
    { protocol: 'PLAINTEXT', port: 9094, advertised: { host: 'localhost', port: 9094 } },
    { protocol: 'SASL_PLAINTEXT', port: 9194, advertised: { host: 'kafka.example', port: 445 } },
  ])
})

test('on several machines, workers are brokers of the named cluster, and topics keep their replicas', () => {
  const worker = thirdWorker(OF_CLUSTER)
  expect(worker.nodeId).toBe(23)
  expect(worker.listeners).toMatchObject([{ port: 9094, advertised: { host: 'b', port: 9094 } }])
  expect(worker.quorum).toMatchObject({ listener: { port: 9194 }, secret: 'shared' })
  expect(worker.value('offsets.topic.replication.factor')).toBe(3)
  expect(worker.value('loggerhead.cluster.id')).toBe(null)
})

test('refuses a number of workers for which there are no ports', () => {
  const close = load({ ...OF_CLUSTER, listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093' })
  expect(() => requireRoomForPorts(close, 4)).toThrow(
    '--workers 4: the listener PLAINTEXT needs the ports 9092 to 9095, but CONTROLLER uses 9093: choose ports in listeners that are at least 4 apart',
  )
  requireRoomForPorts(close, 1)
  expect(() => requireRoomForPorts(load({ listeners: 'PLAINTEXT://:65535' }), 2)).toThrow(
    'choose a lower one',
  )
  expect(parseWorkers('16')).toBe(16)
  for (const text of ['0', '65', '-1', 'all', ''])
    expect(() => parseWorkers(text)).toThrow(`--workers ${text}: must be a whole number from 1 to 64`)
})
