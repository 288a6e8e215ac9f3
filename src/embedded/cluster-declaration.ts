/** The option `apply` as an object. It has the shape of the YAML file; see `src/apply/format.ts`. */
import type { TopicSettings } from './settings.ts'

type OneOrMore<T> = T | readonly T[]
type SettingValue = OneOrMore<string | number | boolean>

type AclOperationName =
  | 'all'
  | 'read'
  | 'write'
  | 'create'
  | 'delete'
  | 'alter'
  | 'describe'
  | 'cluster-action'
  | 'describe-configs'
  | 'alter-configs'
  | 'idempotent-write'
  | 'create-tokens'
  | 'describe-tokens'
  | 'two-phase-commit'

/**
 * The desired contents of a cluster, in the same shape as the file for `loggerhead apply`. Paths are relative
 * to the working directory.
 *
 * @example
 * ```ts
 * import type { ClusterDeclaration } from 'loggerhead'
 *
 * const apply: ClusterDeclaration = {
 *   topics: { orders: { partitions: 3, config: { 'retention.ms': '7d' } } },
 *   quotas: [{ clientId: 'importer', producer_byte_rate: '1MiB' }],
 * }
 * ```
 */
export interface ClusterDeclaration {
  /** Topics, by name. */
  topics?: Readonly<Record<string, TopicDeclaration | null>>
  /** Group settings, by group ID. */
  groups?: Readonly<Record<string, { config?: Readonly<Record<string, SettingValue>> }>>
  /** Users, by name, each with the environment variable or file that contains its password. */
  users?: Readonly<Record<string, { password: { env: string } | { file: string } }>>
  /** ACLs. Each has either `allow` or `deny`. A name that ends in `*` is a prefix. */
  acls?: readonly {
    principal: OneOrMore<string>
    allow?: OneOrMore<AclOperationName>
    deny?: OneOrMore<AclOperationName>
    topic?: OneOrMore<string>
    group?: OneOrMore<string>
    transactionalId?: OneOrMore<string>
    cluster?: true
    host?: OneOrMore<string>
  }[]
  /** Client quotas. The name `<default>` applies to every user, client ID or IP without its own quota. */
  quotas?: readonly {
    user?: string
    clientId?: string
    ip?: string
    producer_byte_rate?: number | string
    consumer_byte_rate?: number | string
    request_percentage?: number
    controller_mutation_rate?: number
    connection_creation_rate?: number
  }[]
}

/** A topic in a `ClusterDeclaration`. */
export interface TopicDeclaration {
  /** The number of partitions. The default is the broker's `num.partitions`. */
  partitions?: number
  /** The replication factor, capped at the number of brokers. */
  replicas?: number
  /** Topic settings, using Kafka's names, such as `{ 'retention.ms': '7d' }`. */
  config?: TopicSettings
  /** The schemas for the subjects `TOPIC-key` and `TOPIC-value`. */
  schemas?: { key?: SchemaDeclaration; value?: SchemaDeclaration }
}

/** The schema of a topic's keys or values. Set either `file` or `text`. */
export interface SchemaDeclaration {
  /** The path of the file that contains the schema. */
  file?: string
  /** The schema itself. */
  text?: string
  /** The format. By default, it is inferred from the file extension: `.avsc`, `.json` or `.proto`. */
  type?: 'avro' | 'json' | 'protobuf'
  /** The compatibility level of the subject. */
  compatibility?: 'NONE' | `${'BACKWARD' | 'FORWARD' | 'FULL'}${'' | '_TRANSITIVE'}`
}
