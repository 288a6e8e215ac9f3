/**
 * Plays the scenarios on a running Confluent REST Proxy, prints its whole answers, and renews the recording.
 * BROKER is a new Apache Kafka with the id 1, and the proxy's schema registry is empty. With
 * `producer.max.block.ms=3000`, the proxy does not wait a minute for each unknown partition.
 */
import { writeRecording } from './recording.ts'
import { scenarios } from './scenarios/all.ts'
import { type Exchange, Session } from './session.ts'
import { stageOf } from './stage.ts'

const [url, broker, version] = process.argv.slice(2)
if (!url || !broker || !version) {
  console.error('usage: node compat-tests/rest-proxy/record.ts URL BROKER VERSION')
  process.exit(2)
}

const { hostname: host, port } = new URL(`kafka://${broker}`)
const stage = await stageOf([url], [{ kind: 'kafka', host, port: Number(port), bootstrap: broker }])
const played: Record<string, Exchange[]> = {}
for (const [title, play] of Object.entries(scenarios)) {
  console.log(`=== ${title}\n`)
  const session = new Session({ ...stage, trace: text => console.log(`${text}\n`) })
  await play(session)
  played[title] = session.exchanges
}
writeRecording({ version, scenarios: played })
