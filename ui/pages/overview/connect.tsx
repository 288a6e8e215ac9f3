/** Shows a newcomer how to write and read a first record, with the address of this broker. */
import type { Output } from '../../data/api.ts'
import { session } from '../../data/session.ts'
import { href } from '../../data/view.ts'
import { Card, Code, Notice, Tabs } from '../../parts/layout.tsx'
import { addressOf } from './brokers.tsx'

const EXAMPLES: Record<string, { title: string; codeFor(address: string): string }> = {
  command: {
    title: 'Command line',
    codeFor: address => `npx loggerhead topic create greetings --brokers ${address}
echo hello | npx loggerhead produce greetings --brokers ${address}
npx loggerhead consume greetings --exit --brokers ${address}`,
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
  const { nodeId } = session.value!
  // A node that is only a controller has no listeners.
  const listeners = [...brokers]
    .sort((a, b) => Number(b.nodeId === nodeId) - Number(a.nodeId === nodeId))
    .flatMap(broker => (broker.silence ? [] : broker.listeners))
  const listener = listeners.find(({ host }) => host === '' || host === location.hostname) ?? listeners[0]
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
