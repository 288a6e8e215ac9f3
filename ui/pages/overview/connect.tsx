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
            {seesCluster ? 'There is no topic yet.' : 'There is no topic that you may see.'} Any Kafka client
            can connect to this address, or you can <a href={href('topics')}>create a topic here</a>.
          </p>
          <Code>{address}</Code>
          <p class="muted">Or look at three brokers with example traffic:</p>
          <Code>npx loggerhead demo</Code>
        </div>
        <div class="stack">
          <Tabs tabs={Object.fromEntries(tabs)} />
          {listener.protocol !== 'PLAINTEXT' && (
            <Notice>This address demands {listener.protocol}. Add your client's settings for it.</Notice>
          )}
        </div>
      </div>
    </Card>
  )
}
