/** Scenarios for the consumer instances of v2. */
import { base64, type Format, mediaTypeOf, type Scenarios, type Session, V2 } from '../session.ts'

const places = (topic: string, ...partitions: number[]) => ({
  partitions: partitions.map(partition => ({ topic, partition })),
})
const at = (topic: string, offset: number, more = {}) => ({
  offsets: [{ topic, partition: 0, offset, ...more }],
})

/** Creates an instance that begins at the earliest offset and commits only when asked. Returns its path. */
export async function createInstance(
  proxy: Session,
  group: string,
  format: Format,
  more = {},
): Promise<string> {
  const config = {
    name: 'one',
    format,
    'auto.offset.reset': 'earliest',
    'auto.commit.enable': 'false',
    ...more,
  }
  await proxy.post(`/consumers/${group}`, config)
  return `/consumers/${group}/instances/${config.name}`
}

/** Creates an instance in a group with the name of the topic, and assigns the first partition. */
export async function assigned(proxy: Session, topic: string, format: Format, more = {}): Promise<string> {
  const instance = await createInstance(proxy, topic, format, more)
  await proxy.post(`${instance}/assignments`, places(topic, 0))
  return instance
}

/** Creates a topic in which each partition has the values 0, 1, 2 and so on. */
async function fill(proxy: Session, topic: string, count: number, partitions = 1): Promise<void> {
  await proxy.createTopic(topic, partitions)
  const records = Array.from({ length: count }, (_, value) => ({ value }))
  for (let partition = 0; partition < partitions; partition++)
    await proxy.produce('json', `${topic}/partitions/${partition}`, { records })
}

export const consumers: Scenarios = {
  'creates and deletes instances, each name once in a group': async proxy => {
    await proxy.post(
      '/consumers/named',
      { name: 'one' },
      { name: 'one' },
      { id: 'old', name: 'new' },
      { name: 'a b' },
    )
    await proxy.post('/consumers/named-too', { name: 'one' })
    await proxy.get('/consumers/named/instances/a%20b/subscription')
    for (const name of ['one', 'one', 'old', 'new'])
      await proxy.send('DELETE', `/consumers/named/instances/${name}`)
    await proxy.post('/consumers/named', { name: 'one' }, {}, '', undefined)
  },

  'checks the settings of an instance': async proxy => {
    const settings = [
      { format: 'JSON' },
      { format: null, 'auto.offset.reset': null },
      { 'auto.commit.enable': false, 'auto.offset.reset': 'none' },
      { 'fetch.min.bytes': 1, 'consumer.request.timeout.ms': 500 },
      { 'fetch.min.bytes': '1', 'consumer.request.timeout.ms': '500' },
      { format: 'xml' },
      { 'auto.offset.reset': 'smallest' },
      { 'auto.commit.enable': 'perhaps' },
      { 'fetch.min.bytes': 'word' },
      { unknown: 1 },
    ]
    await proxy.post(
      '/consumers/set',
      ...settings.map((more, index) => ({ name: `n${index}`, ...more })),
      '{',
      '[]',
    )
    for (const [index, type] of [mediaTypeOf('json'), 'application/json'].entries())
      await proxy.send('POST', '/consumers/set', { name: `t${index}` }, { 'content-type': type })
  },

  'an unknown instance is not found': async proxy => {
    const instance = '/consumers/nobody/instances/one'
    await proxy.get(`${instance}/subscription`, `${instance}/assignments`, `${instance}/records`)
    await proxy.send('GET', `${instance}/offsets`, places('t', 0))
    await proxy.post(`${instance}/subscription`, { topics: ['t'] })
    for (const rest of ['offsets', 'positions']) await proxy.post(`${instance}/${rest}`, at('t', 0))
    for (const rest of ['assignments', 'positions/beginning', 'positions/end'])
      await proxy.post(`${instance}/${rest}`, places('t', 0))
    for (const path of [`${instance}/subscription`, instance]) await proxy.send('DELETE', path)
  },

  'subscribes, polls, and unsubscribes': async proxy => {
    await fill(proxy, 'polled-a', 2, 2)
    await fill(proxy, 'polled-b', 1)
    const instance = await createInstance(proxy, 'polled', 'json')
    const describe = () => proxy.get(`${instance}/subscription`, `${instance}/assignments`)
    await describe()
    await proxy.post(`${instance}/subscription`, { topics: ['polled-b', 'polled-a'] })
    await proxy.poll(instance, 'json', 5)
    await describe()
    await proxy.poll(instance, 'json', 0, 'timeout=50')
    await proxy.produce('json', 'polled-b', { records: [{ key: { id: 1 }, value: null }] })
    await proxy.poll(instance, 'json', 1)
    await proxy.send('DELETE', `${instance}/subscription`)
    await describe()
    await proxy.poll(instance, 'json', 0)
    await proxy.send('DELETE', instance)
  },

  'subscribes to the topics whose whole name matches a pattern': async proxy => {
    for (const topic of ['match-1', 'match-2', 'match-3x', 'no-match-4']) await fill(proxy, topic, 1)
    const instance = await createInstance(proxy, 'match', 'json')
    await proxy.post(`${instance}/subscription`, { topic_pattern: 'match-\\d' })
    await proxy.poll(instance, 'json', 2)
    await proxy.get(`${instance}/subscription`, `${instance}/assignments`)
    await proxy.send('DELETE', instance)
  },

  'topics, a pattern and an assignment exclude each other': async proxy => {
    await proxy.createTopic('either')
    const instance = await createInstance(proxy, 'either', 'json')
    const [subscription, assignments] = [`${instance}/subscription`, `${instance}/assignments`]
    await proxy.post(subscription, { topics: ['other'] }, { topics: ['either'] }, { topic_pattern: 'e.*' })
    await proxy.post(assignments, places('either', 0))
    await proxy.get(subscription)
    await proxy.post(subscription, { topics: [] })
    await proxy.post(assignments, places('either', 0))
    await proxy.post(subscription, { topics: ['either'] })
    await proxy.get(subscription, assignments)
    await proxy.send('DELETE', subscription)
    await proxy.get(assignments)
    await proxy.post(
      subscription,
      { topics: ['either'], topic_pattern: 'e.*' },
      { topic_pattern: '(' },
      {},
      { topics: 'either' },
    )
  },

  'committing the offset N stores N + 1, where the next instance begins': async proxy => {
    await fill(proxy, 'committed', 4, 2)
    const first = await assigned(proxy, 'committed', 'json')
    const committed = () => proxy.send('GET', `${first}/offsets`, places('committed', 0, 1))
    await committed()
    await proxy.post(`${first}/offsets`, at('committed', 0))
    await committed()
    await proxy.post(`${first}/offsets`, at('committed', 1, { metadata: 'note' }))
    await committed()
    await proxy.poll(await assigned(proxy, 'committed', 'json', { name: 'two' }), 'json', 2)
    await proxy.post(`${first}/offsets`, { offsets: [] })
    await committed()
  },

  'a commit without a body stores what the instance has returned': async proxy => {
    await fill(proxy, 'all', 3)
    const instance = await createInstance(proxy, 'all', 'json')
    await proxy.post(`${instance}/subscription`, { topics: ['all'] })
    await proxy.poll(instance, 'json', 3)
    await proxy.send('GET', `${instance}/offsets`, places('all', 0))
    await proxy.post(`${instance}/offsets`, '')
    await proxy.send('GET', `${instance}/offsets`, places('all', 0))
    await proxy.post(`${instance}/offsets`, undefined, at('all', 0))
    await proxy.send('GET', `${instance}/offsets`, places('all', 0))
    await proxy.send('DELETE', instance)
  },

  'by default, an instance commits when it is deleted': async proxy => {
    await fill(proxy, 'automatic', 2)
    const instance = await createInstance(proxy, 'automatic', 'json', { 'auto.commit.enable': undefined })
    await proxy.post(`${instance}/subscription`, { topics: ['automatic'] })
    await proxy.poll(instance, 'json', 2)
    await proxy.send('DELETE', instance)
    await proxy.send(
      'GET',
      `${await createInstance(proxy, 'automatic', 'json')}/offsets`,
      places('automatic', 0),
    )
  },

  'by default, an instance begins at the end': async proxy => {
    await fill(proxy, 'latest', 2)
    const instance = await assigned(proxy, 'latest', 'json', { 'auto.offset.reset': undefined })
    await proxy.poll(instance, 'json', 0, 'timeout=600')
    await proxy.produce('json', 'latest', { records: [{ value: 'new' }] })
    await proxy.poll(instance, 'json', 1)
  },

  'seeks to an offset, a time, the beginning and the end': async proxy => {
    await fill(proxy, 'sought', 3, 2)
    const instance = await assigned(proxy, 'sought', 'json')
    const positions = `${instance}/positions`
    await proxy.post(positions, at('sought', 2))
    await proxy.poll(instance, 'json', 1)
    await proxy.post(`${positions}/beginning`, places('sought', 0))
    await proxy.poll(instance, 'json', 3)
    await proxy.post(positions, {
      offsets: [],
      timestamps: [{ topic: 'sought', partition: 0, timestamp: '2020-01-01T00:00:00Z' }],
    })
    await proxy.poll(instance, 'json', 3)
    await proxy.post(positions, at('sought', 99))
    await proxy.poll(instance, 'json', 3)
    await proxy.post(positions, at('sought', 0))
    await proxy.post(`${positions}/end`, places('sought', 0))
    await proxy.poll(instance, 'json', 0)
    await proxy.post(positions, at('sought', 0, { partition: 1 }))
    for (const end of ['beginning', 'end']) await proxy.post(`${positions}/${end}`, places('sought', 1))
  },

  'a poll must accept the format of its instance': async proxy => {
    await proxy.createTopic('accepted')
    await proxy.produce('binary', 'accepted', {
      records: [{ key: base64('k'), value: '/+8A' }, { value: '' }, {}],
    })
    const binary = await assigned(proxy, 'accepted', 'binary', { format: undefined })
    await proxy.poll(binary, 'binary', 3)
    const json = await createInstance(proxy, 'accepted', 'json', { name: 'two' })
    await proxy.post(`${json}/assignments`, places('latest', 0))
    await proxy.post(`${json}/positions/end`, places('latest', 0))
    for (const instance of [binary, json])
      for (const accept of [
        undefined,
        '*/*',
        V2,
        mediaTypeOf('json'),
        mediaTypeOf('avro'),
        'application/json',
      ])
        await proxy.send('GET', `${instance}/records?timeout=10`, undefined, { accept })
  },

  'max_bytes bounds a poll, and the next one goes on': async proxy => {
    await proxy.createTopic('bounded')
    await proxy.produce('binary', 'bounded', {
      records: [...'abc'].map(letter => ({ value: base64(letter.repeat(60)) })),
    })
    const instance = await assigned(proxy, 'bounded', 'binary')
    await proxy.poll(instance, 'binary', 1, 'timeout=200&max_bytes=100')
    await proxy.poll(instance, 'binary', 2)
    await proxy.poll(instance, 'binary', 0, 'timeout=word')
  },

  'polls JSON with large numbers, and fails at a record that is no JSON': async proxy => {
    await proxy.createTopic('parsed')
    await proxy.produce('binary', 'parsed', { records: [{ value: base64('{ "n": 9223372036854775807 }') }] })
    const instance = await assigned(proxy, 'parsed', 'json')
    await proxy.poll(instance, 'json', 1)
    await proxy.produce('binary', 'parsed', { records: [{ value: base64('word') }] })
    await proxy.poll(instance, 'json', 1)
  },
}
