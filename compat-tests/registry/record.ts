/**
 * Plays the scenarios on a running Confluent Schema Registry, and renews the recording. The registry must be
 * empty and have its default settings. BROKER leads its topic.
 */
import { writeRecording } from './recording.ts'
import { playAll, survey } from './scenarios/all.ts'
import { readSchemasTopic } from './schemas-topic.ts'

const [url, broker, topic] = process.argv.slice(2)
if (!url || !broker) fail('usage: node compat-tests/registry/record.ts URL BROKER [TOPIC]')

const get = async (path: string) => (await fetch(`${url}${path}`)).json()
const subjects = (await get('/subjects?deleted=true')) as string[]
if (subjects.length > 0) fail(`${url} has ${subjects.length} subjects; start it on a new topic`)

const { version } = (await get('/v1/metadata/version')) as { version: string }
const { hostname: host, port } = new URL(`kafka://${broker}`)
writeRecording({
  version,
  scenarios: await playAll([url]),
  survey: await survey(url),
  // The registry writes a NOOP whenever it wants to know the end of its topic.
  records: (await readSchemasTopic({ host, port: Number(port) }, topic)).filter(
    ([key]) => !key.includes('"NOOP"'),
  ),
})

function fail(why: string): never {
  console.error(why)
  process.exit(2)
}
