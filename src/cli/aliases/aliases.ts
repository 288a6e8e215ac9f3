/**
 * The table of habits: the words of Kafka's own tools, kcat, rpk, kaf and kafkactl, and what they mean here.
 * `translate` applies it.
 *
 * An alias is translated only if our words do the same, or less. Otherwise it gets a hint, and nothing runs.
 * For example, `--reset-offsets` changes nothing in Kafka without `--execute`, but `group seek` does.
 */

interface Row {
  /**
   * The commands in which the row counts, by their path, such as `topic list`. The program's path is empty.
   */
  readonly in: RegExp
  /**
   * The words of other tools. For an option, a second word narrows the row to one value (`-o beginning`), or
   * to values that begin with it (`-X user=`).
   */
  readonly typed: readonly string[]
}

/** Words that name one of our commands. A word that looks like an option may be anywhere in the line. */
export interface CommandAlias extends Row {
  /** The path of the command. `{}` is the path in which the words were typed. */
  readonly runs: string
  /** The subcommand that runs if the line names none. */
  readonly orElse?: string
}

/** An option of another tool. The row counts only in commands that have the option which it means. */
export interface OptionAlias extends Row {
  /** Our words. `{}` is the value of the typed option; alone, it makes the value an argument. */
  readonly means: string
  /** Whether the row overrides our own option of this name if the line has no other argument but files. */
  readonly ifNoArgument?: true
}

/** Words that have no equivalent here, or one that works differently. */
export interface HintedAlias extends Row {
  readonly hint: string
}

export type CliAlias = CommandAlias | OptionAlias | HintedAlias

const TOP = /^$/
const CONSUME = /^consume$/
const PRODUCE = /^produce$/
const CONNECTING =
  /^(?:topic|group|cluster|quota|user|acl|transaction|config|profile|s3|schema|subscription|volume|files|certificate) |^(?:produce|consume)$/
/** The commands that have `list` and `delete`. */
const COLLECTION = /^(?:topic|group|user|acl|profile|schema|subscription|volume|files|s3 key|kv mirror)$/
/** All commands but those of etcdctl, and `run`, whose line has another command. */
const OURS = /^(?!kv (?!mirror )|run$)./

/** The options for the connection that other tools accept before the command. Each has a value. */
export const leadingOptions: readonly string[] = [
  ...['-b', '--brokers', '--bootstrap-server', '--profile', '--context', '--command-config', '-F'],
  ...['-X', '--property', '--user', '--tls-ca', '--tls-fingerprint', '--tls-cert', '--tls-key', '--timeout'],
]

/** The same, without a value. */
export const leadingSwitches: readonly string[] = ['--json', '--tls']

const commands: readonly CliAlias[] = [
  { in: TOP, typed: ['topics'], runs: 'topic', orElse: 'list' },
  { in: TOP, typed: ['groups', 'consumer-groups'], runs: 'group', orElse: 'list' },
  { in: TOP, typed: ['transactions', 'txn'], runs: 'transaction', orElse: 'list' },
  { in: TOP, typed: ['users'], runs: 'user', orElse: 'list' },
  { in: TOP, typed: ['acls', 'security acl'], runs: 'acl', orElse: 'list' },
  { in: TOP, typed: ['profiles', 'context'], runs: 'profile', orElse: 'list' },
  { in: TOP, typed: ['schemas', 'registry'], runs: 'schema', orElse: 'list' },
  { in: TOP, typed: ['subscriptions', 'webhook', 'webhooks'], runs: 'subscription', orElse: 'list' },
  { in: TOP, typed: ['volumes'], runs: 'volume', orElse: 'list' },
  { in: TOP, typed: ['certificates'], runs: 'certificate', orElse: 'list' },
  { in: TOP, typed: ['configs'], runs: 'config' },
  { in: TOP, typed: ['security user'], runs: 'user' },
  { in: TOP, typed: ['ls', 'list', 'get topics', 'list topics'], runs: 'topic list' },
  { in: TOP, typed: ['create topic'], runs: 'topic create' },
  { in: TOP, typed: ['describe topic'], runs: 'topic describe' },
  { in: TOP, typed: ['delete topic'], runs: 'topic delete' },
  { in: TOP, typed: ['get consumer-groups', 'list consumer-groups'], runs: 'group list' },
  { in: TOP, typed: ['describe consumer-group'], runs: 'group describe' },
  { in: TOP, typed: ['delete consumer-group'], runs: 'group delete' },
  { in: TOP, typed: ['brokers', 'nodes', 'get brokers', 'broker list', '-L'], runs: 'cluster info' },
  { in: TOP, typed: ['-C'], runs: 'consume' },
  { in: TOP, typed: ['-P'], runs: 'produce' },
  { in: TOP, typed: ['version', '-v'], runs: '--version' },
  { in: TOP, typed: ['-G'], hint: 'to consume in a group, use loggerhead consume TOPIC --group NAME' },
  { in: TOP, typed: ['serve', 'server', 'up'], hint: 'run a broker with loggerhead start' },
  { in: TOP, typed: ['restart'], hint: 'use loggerhead stop, and then loggerhead start' },
  { in: TOP, typed: ['logs'], hint: 'find the log file with loggerhead status' },
  { in: TOP, typed: ['reassign', 'reassign-partitions'], runs: 'cluster reassign' },
  { in: TOP, typed: ['elect', 'leader-election'], hint: 'use loggerhead cluster elect' },
  {
    in: /^topic$/,
    typed: ['purge'],
    hint: 'delete all records with loggerhead topic trim NAME --offset end',
  },
  { in: /^topic$/, typed: ['produce'], runs: 'produce' },
  { in: /^topic$/, typed: ['consume'], runs: 'consume' },
  { in: /^topic$/, typed: ['alter-config'], runs: 'topic alter' },
  { in: /^topic$/, typed: ['trim-prefix'], runs: 'topic trim' },
  { in: /^topic$/, typed: ['--create'], runs: 'topic create' },
  {
    in: /^topic$/,
    typed: ['--alter'],
    hint: 'use loggerhead topic alter for settings, or loggerhead topic add-partitions',
  },
  { in: /^cluster$/, typed: ['quotas'], runs: 'quota' },
  {
    in: /^cluster$/,
    typed: ['decommission', 'brokers decommission'],
    hint: 'use loggerhead cluster remove ID',
  },
  { in: /^cluster$/, typed: ['partitions move'], hint: 'use loggerhead cluster reassign start' },
  {
    in: /^cluster reassign$/,
    typed: ['--generate', '--execute', '--verify'],
    hint:
      'loggerhead cluster balance generates its own plan; to run yours, use reassign start --file ' +
      'PATH, and then reassign wait',
  },
  { in: /^schema$/, typed: ['register', 'add'], runs: 'schema create' },
  { in: /^group$/, typed: ['lag'], runs: 'group describe' },
  { in: /^cluster$/, typed: ['describe', 'status'], runs: 'cluster info' },
  {
    in: /^(?:transaction|certificate|remote|cluster (?:reassign|log-dirs))$/,
    typed: ['ls', '--list'],
    runs: '{} list',
  },
  { in: COLLECTION, typed: ['ls', '--list'], runs: '{} list' },
  { in: COLLECTION, typed: ['rm', 'del', 'remove'], runs: '{} delete' },
  { in: /^(?:topic|group)$/, typed: ['--delete'], runs: '{} delete' },
  {
    in: /^(?:topic|group|subscription|volume|files|kv mirror)$/,
    typed: ['--describe', 'show', 'info'],
    runs: '{} describe',
  },
  { in: /^(?:topic|user|acl|profile)$/, typed: ['add'], runs: '{} create' },
  { in: /^profile$/, typed: ['print', 'describe', 'current'], runs: 'profile show' },
  {
    in: /^group$/,
    typed: ['--reset-offsets', 'reset', 'reset-offsets'],
    hint: 'use loggerhead group seek NAME --to start; it takes effect immediately unless you add --dry',
  },
  { in: /^group$/, typed: ['--delete-offsets', 'offset-delete'], runs: 'group delete-offsets' },
  { in: /^transaction$/, typed: ['describe-producers'], runs: 'transaction producers' },
  { in: /^acl$/, typed: ['--add'], runs: 'acl create' },
  { in: /^acl$/, typed: ['--remove'], hint: 'use loggerhead acl delete; --dry shows what it would delete' },
  { in: /^quota$/, typed: ['describe', 'list', 'ls'], runs: 'quota get' },
  {
    in: /^config$/,
    typed: ['--describe', '--alter', '--entity-type'],
    hint: 'use loggerhead config get topic NAME, or loggerhead config set topic NAME a=1',
  },
  {
    in: /^config$/,
    typed: ['use-context', 'use-cluster', 'get-contexts', 'add-cluster'],
    hint: 'clusters are saved as profiles: see loggerhead profile --help',
  },
  { in: /^kv$/, typed: ['ls', 'list'], hint: "list keys with loggerhead kv get --prefix '' --keys-only" },
  { in: /^kv$/, typed: ['rm', 'delete'], runs: 'kv del' },
  { in: /^kv$/, typed: ['set'], runs: 'kv put' },
]

const connection: readonly CliAlias[] = [
  {
    in: CONNECTING,
    typed: ['--bootstrap-server', '--bootstrap-servers', '--broker-list', '--broker'],
    means: '--brokers {}',
  },
  { in: CONNECTING, typed: ['-F', '--consumer.config', '--producer.config'], means: '--command-config {}' },
  {
    in: CONNECTING,
    typed: ['--command-property', '--consumer-property', '--producer-property'],
    means: '-X {}',
  },
  { in: CONNECTING, typed: ['--context'], means: '--profile {}' },
  { in: CONNECTING, typed: ['--username'], means: '--user {}' },
  { in: CONNECTING, typed: ['-X brokers='], means: '--brokers {}' },
  { in: CONNECTING, typed: ['-X user='], means: '-X sasl.username={}' },
  { in: CONNECTING, typed: ['-X pass='], means: '-X sasl.password={}' },
  { in: CONNECTING, typed: ['-X tls.enabled=true'], means: '--tls' },
  { in: CONNECTING, typed: ['-X tls.ca='], means: '--tls-ca {}' },
  { in: CONNECTING, typed: ['-X tls.cert='], means: '--tls-cert {}' },
  { in: CONNECTING, typed: ['-X tls.key='], means: '--tls-key {}' },
  { in: OURS, typed: ['-J', '--output json', '-o json'], means: '--json' },
  { in: /^(?:topic|group|cluster) /, typed: ['--format json'], means: '--json' },
  { in: OURS, typed: ['--dry-run', '--validate-only'], means: '--dry' },
  { in: OURS, typed: ['-y'], means: '--yes' },
  { in: CONNECTING, typed: ['--zookeeper'], hint: 'specify a broker with --brokers instead' },
  {
    in: CONNECTING,
    typed: ['--password'],
    hint: 'other users could see it; enter it at the prompt, or set LOGGERHEAD_PASSWORD',
  },
  { in: /^kv /, typed: ['--bootstrap-server'], means: '--brokers {}' },
]

const topicsAndGroups: readonly CliAlias[] = [
  {
    in: /^(?:topic .*|consume|produce|cluster elect|transaction (?:producers|find-hanging|abort))$/,
    typed: ['--topic', '-t'],
    means: '{}',
  },
  { in: /^group (?!list)/, typed: ['--group', '-g'], means: '{}' },
  { in: /^group /, typed: ['--topic', '-t'], means: '--topics {}' },
  { in: /^transaction (?:describe|terminate)$/, typed: ['--transactional-id'], means: '{}' },
  { in: /^group seek$/, typed: ['--to-earliest', '--to earliest', '--to oldest'], means: '--to start' },
  { in: /^group seek$/, typed: ['--to-latest', '--to latest', '--to newest'], means: '--to end' },
  { in: /^group seek$/, typed: ['--to-offset'], means: '--to {}' },
  {
    in: /^group describe$/,
    typed: ['--all-groups'],
    hint: 'specify the groups; loggerhead group list shows them',
  },
  { in: CONNECTING, typed: ['--partition'], means: '--partitions {}' },
  {
    in: /^topic (?:alter|add-partitions)$/,
    typed: ['--partitions'],
    hint: 'use loggerhead topic add-partitions NAME --num COUNT, with the number to add, not the total',
  },
  {
    in: /^topic describe$/,
    typed: ['--under-replicated-partitions', '--unavailable-partitions', '--under-min-isr-partitions'],
    hint: 'loggerhead cluster health lists these partitions',
  },
  {
    in: /^cluster elect$/,
    typed: ['--election-type', '--all-topic-partitions'],
    hint: 'a preferred leader election is the default; use --unclean for an unclean election',
  },
  { in: /^cluster info$/, typed: ['--topic', '-t'], hint: 'use loggerhead topic describe NAME' },
  {
    in: /^transaction find-hanging$/,
    typed: ['--broker-id'],
    hint: 'omit it, because all brokers are queried',
  },
  { in: /^topic create$/, typed: ['--replication-factor'], means: '--replicas {}' },
  { in: /^topic create$/, typed: ['--config', '--set'], means: '--topic-config {}' },
]

const records: readonly CliAlias[] = [
  {
    in: CONSUME,
    typed: ['--from-beginning', '-o beginning', '--offset earliest', '--offset oldest'],
    means: '--offset start',
  },
  { in: CONSUME, typed: ['--offset latest', '--offset newest'], means: '--offset end' },
  { in: CONSUME, typed: ['--tail'], means: '--offset -{}' },
  { in: CONSUME, typed: ['--max-messages', '--limit-messages', '-c'], means: '--num {}' },
  { in: CONSUME, typed: ['-G', ...properties('group.id=')], means: '--group {}' },
  {
    in: CONSUME,
    typed: ['--isolation-level read_committed', ...properties('isolation.level=read_committed')],
    means: '--read-committed',
  },
  {
    in: CONSUME,
    typed: ['--isolation-level read_uncommitted', ...properties('isolation.level=read_uncommitted')],
    means: '--read-uncommitted',
  },
  { in: CONSUME, typed: ['--include', '--whitelist'], hint: 'select the topics with --regex EXPRESSION' },
  { in: CONSUME, typed: ['--timeout-ms'], hint: 'use --exit to stop when there are no more records' },
  {
    in: CONSUME,
    typed: [
      '-K',
      '--print-keys',
      '--formatter',
      '--formatter-property',
      ...properties('print.', 'key.separator='),
    ],
    hint: "choose what to print with a format, such as --format '%k:%v\\n', or with --json",
  },
  { in: PRODUCE, typed: ['-t'], means: '{}', ifNoArgument: true },
  { in: PRODUCE, typed: ['--compression-codec'], means: '--compression {}' },
  { in: PRODUCE, typed: ['--request-required-acks', ...properties('acks=')], means: '--acks {}' },
  {
    in: PRODUCE,
    typed: ['-K', '--separator', '--reader-property', ...properties('parse.', 'key.separator=')],
    hint: "describe the input with a format, such as --format '%k:%v\\n'",
  },
  { in: PRODUCE, typed: ['--value'], hint: 'write the value to standard input, as in echo VALUE | …' },
]

export const cliAliases: readonly CliAlias[] = [...commands, ...connection, ...topicsAndGroups, ...records]

/** Returns the ways to set these properties. `-X` alone would accept them, and they would have no effect. */
function properties(...values: string[]): string[] {
  const options = ['-X', '--property', '--command-property', '--consumer-property', '--producer-property']
  return values.flatMap(value => options.map(option => `${option} ${value}`))
}
