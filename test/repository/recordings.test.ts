/** Tests when a recording of Apache Kafka or etcd is used, and when its suite must run live. */
import { expect, test } from 'vitest'
import { contradictions, whyStale } from '../../compat-tests/support/recordings.ts'
import { identityOf, significantText, sourcesOf } from '../../compat-tests/support/suite-identity.ts'
import { hasRecording, suites } from '../../compat-tests/support/suites.ts'
import { listFiles } from '../support/harness/source-files.ts'

const identity = { hash: 'a1', versions: { 'Apache Kafka': '4.3.0', kcat: '1.7.1' } }
const recording = { ...identity, answers: { reads: { offset: 1 }, writes: null } }

test('a recording is stale if it is missing, or has other code or another version', () => {
  expect(whyStale(recording, identity)).toBeUndefined()
  expect(whyStale(undefined, identity)).toBe('it has no readable recording')
  expect(whyStale(recording, { ...identity, hash: 'b2' })).toBe('its code has changed')
  const versions = { ...identity.versions, kcat: '1.8.0' }
  expect(whyStale(recording, { ...identity, versions })).toBe(
    'it uses kcat 1.8.0, but was recorded with 1.7.1',
  )
})

test('a run contradicts a recording where it has another answer, or should have the same answers', () => {
  const used = { reads: { offset: 1 }, deletes: 1 }
  expect(contradictions(recording, used, false)).toEqual([])
  expect(contradictions(recording, used, true)).toEqual(['writes', 'deletes'])
  expect(contradictions(recording, { reads: { offset: 2 } }, false)).toEqual(['reads'])
})

test('the code of a suite has the files that it imports, but not the product', () => {
  const paths = sourcesOf('raw-frames/odd-values.test.ts').map(({ path }) => path)
  expect(paths).toEqual(
    expect.arrayContaining(['compat-tests/support/answers.ts', 'test/support/clients/wire.ts']),
  )
  expect(paths.filter(path => path.startsWith('src/'))).toEqual([])
})

test('moved imports and other indentation leave the code of a suite the same', () => {
  const text = significantText({ code: "import { a } from './a.ts'\n\nif (a)\n  send(1)\n" })
  expect(significantText({ code: "import {\n  a,\n} from '../b/a.ts'\nif (a)\n    send(1)" })).toBe(text)
  expect(significantText({ code: "import { b as a } from './a.ts'\n\nif (a)\n  send(1)\n" })).not.toBe(text)
  expect(significantText({ code: "import { a } from './a.ts'\n\nif (a)\n  send(2)\n" })).not.toBe(text)
})

test.each([
  ['kafkajs/topics.test.ts', ['Apache Kafka', 'kafkajs']],
  ['go/sarama.test.ts', ['Apache Kafka', 'sarama']],
  ['python/confluent-kafka.test.ts', ['Apache Kafka', 'confluent-kafka']],
  ['etcd/etcd3.test.ts', ['etcd', 'etcd3']],
])('%s depends on the versions of %j', { tags: 'system' }, (suite, names) => {
  const version = expect.stringMatching(/^\d+\.\d+\.\d+$/)
  expect(identityOf(suite).versions).toMatchObject(Object.fromEntries(names.map(name => [name, version])))
})

test('every suite that compares with a peer has a recording, and every recording has a suite', () => {
  const wanted = suites
    .filter(hasRecording)
    .map(suite => `compat-tests/recordings/${suite.replace('.test.ts', '.json')}`)
  expect(wanted).toContain('compat-tests/recordings/kafkajs/topics.json')
  expect(listFiles('compat-tests/recordings').sort(), 'run: npm run compat -- --record').toEqual(
    wanted.sort(),
  )
})
