/** Shows a newcomer how to write and read a first record, with the address of this broker. */
import type { Output } from '../../data/api.ts'
import { href } from '../../data/view.ts'
import { Card, Code, Notice, Tabs } from '../../parts/layout.tsx'
import { addressOf } from './brokers.tsx'
import { nearestListener } from './command.tsx'

const EXAMPLES: Record<string, { title: string; codeFor(address: string): string }> = {
  command: {
    title: 'Command line',
    codeFor: address => `npx loggerhead topic create greetings -b ${address}
echo hello | npx loggerhead produce greetings -b ${address}
npx loggerhead consume greetings --exit -b ${address}`,
  },
  kafkajs: {
    title: 'KafkaJS',
    codeFor: address => `import { Kafka } from 'kafkajs'

const producer = new Kafka({ brokers: ['${address}'] }).producer()
await producer.connect()
await producer.send({ topic: 'greetings', messages: [{ value: 'hello' }] })
await producer.disconnect()`,
  },
  kcat: {
    title: 'kcat',
    codeFor: address => `echo hello | kcat -b ${address} -P -t greetings
kcat -b ${address} -C -t greetings -e`,
  },
}

export function Connect({ brokers, seesCluster }: Output<'GET /overview'>) {
  const listener = nearestListener(brokers)
  if (!listener) return null
  const address = addressOf(listener)
  const tabs = Object.entries(EXAMPLES).map(([name, { title, codeFor }]) => [
    name,
    { title, show: () => <Code>{codeFor(address)}</Code> },
  ])
  return (
    <Card>
      <div class="overview-connect">
        <div class="stack">
          <h2>Write your first record</h2>
          <p class="muted">
            {seesCluster ? 'There are no topics yet.' : 'There are no topics that you are authorized to see.'}{' '}
            Connect any Kafka client to this address, or <a href={href('topics')}>create a topic here</a>.
          </p>
          <Code>{address}</Code>
          <p class="muted">Or explore a three-broker cluster with sample traffic:</p>
          <Code>npx loggerhead demo</Code>
        </div>
        <div class="stack">
          <Tabs tabs={Object.fromEntries(tabs)} />
          {listener.protocol !== 'PLAINTEXT' && (
            <Notice>This listener requires {listener.protocol}. Configure your client accordingly.</Notice>
          )}
        </div>
      </div>
    </Card>
  )
}
