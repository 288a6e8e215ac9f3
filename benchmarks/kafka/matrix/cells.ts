/** Lists the cells of the matrix: each client with each of its codecs, and variations with one client. */
import type { CompressionName } from '../../../src/protocol/compression.ts'
import type { Settings } from '../../brokers.ts'

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

const clients = {
  'franz-go': { name: 'franz-go', codecs, unreadMax: 20_000 },
  sarama: { name: 'sarama', codecs, unreadMax: 10_000 },
  java: { name: 'The Java client', codecs, unreadMax: 10_000 },
  librdkafka: { name: 'librdkafka', codecs, unreadMax: 10_000 },
  'kafka-python': { name: 'kafka-python', codecs, unreadMax: 1_000 },
  kafkajs: { name: 'kafkajs', codecs: ['none', 'gzip'], unreadMax: 4_000 },
  platformatic: { name: '@platformatic/kafka', codecs, unreadMax: 4_000 },
} as const

export type ClientName = keyof typeof clients

/** What the application does. Only franz-go has the optional settings. */
export interface ApplicationLoad {
  client: ClientName
  codec: CompressionName
  /** Producers wait while this many records are unread. A client reads them in a fraction of a second. */
  unreadMax: number
  producers?: number
  groups?: number
  batchBytes?: number
  lingerMs?: number
  headers?: number
  hasTransactions?: boolean
}

export interface Cell {
  id: string
  title: string
  load: ApplicationLoad
  partitions: number
  eventBytes: number
  nodes: number
  topicSettings?: Settings
  /** Set if requests are so few that compilers take minutes to reach their code. */
  warmsSlowly?: boolean
  /** Set if the cell needs brokers of its own, or another method. */
  kind?: 'secure' | 'only-reads' | 'long'
}

const usual = { partitions: 12, eventBytes: 700, nodes: 1 }

export const clientCells = (Object.keys(clients) as ClientName[]).flatMap(client => {
  const { name, codecs, unreadMax } = clients[client]
  return codecs.map(
    (codec): Cell => ({
      ...usual,
      id: `${client}-${codec}`,
      title: `${name}, ${codec === 'none' ? 'uncompressed' : codec}`,
      load: { client, codec, unreadMax },
    }),
  )
})

/** Batches are as large, and linger as long, as those of the Java client. */
const base: ApplicationLoad = {
  client: 'franz-go',
  codec: 'lz4',
  unreadMax: 20_000,
  producers: 4,
  batchBytes: 16_384,
  lingerMs: 5,
}

function variation(name: string, title: string, load: Partial<ApplicationLoad>, more?: Partial<Cell>): Cell {
  return { ...usual, id: `app-${name}`, title, load: { ...base, ...load }, ...more }
}

export const variations = [
  variation('lz4', 'Four producers, lz4', {}),
  variation('none', 'Four producers, uncompressed', { codec: 'none' }),
  variation('zstd', 'Four producers, zstd', { codec: 'zstd' }),
  variation('large-batches', 'Batches of up to 1 MB', { batchBytes: 1e6, unreadMax: 40_000 }),
  variation('partitions', '200 partitions', {}, { partitions: 200 }),
  variation('groups', 'Five groups', { groups: 5 }),
  variation('transactions', 'Transactions, read_committed', { hasTransactions: true }),
  variation('compacted', 'A compacted topic', {}, { topicSettings: { 'cleanup.policy': 'compact' } }),
  variation(
    'large-records',
    'Records of 500 kB',
    { batchBytes: 1e6, unreadMax: 48 },
    { eventBytes: 5e5, warmsSlowly: true },
  ),
  variation('headers', '30 headers in each record', { headers: 30 }),
  variation('behind', 'A consumer far behind', {}, { kind: 'only-reads' }),
  variation('tls', 'TLS, SASL and ACLs', {}, { kind: 'secure' }),
  variation('three-nodes', 'Three nodes', {}, { nodes: 3 }),
]

const tenMinutes: Cell = {
  ...usual,
  id: 'ten-minutes',
  title: 'Ten minutes at a steady rate',
  load: base,
  kind: 'long',
  topicSettings: { 'segment.bytes': `${16 * 2 ** 20}`, 'retention.ms': '60000' },
}

export const cells: readonly Cell[] = [...variations, ...clientCells, tenMinutes]

/** The cells of the default run. They are also shown beside Kafka with `flush.messages=1`. */
export const mainCells: readonly string[] = ['app-lz4', 'app-none', 'app-zstd', 'java-lz4', 'kafkajs-none']

/**
 * The cells that wait for syncs, as a run without syncs has shown. Kafka with `flush.messages=1` judges
 * them.
 */
export const waitsForSyncs: readonly string[] = ['app-none', 'app-transactions', 'franz-go-none', 'java-none']
