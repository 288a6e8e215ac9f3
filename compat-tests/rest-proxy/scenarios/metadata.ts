/** Scenarios that describe topics, partitions and brokers with v2. */
import { mediaTypeOf, type Scenarios, V2 } from '../session.ts'

export const metadata: Scenarios = {
  'describes brokers, topics, partitions and their offsets': async proxy => {
    await proxy.createTopic('listed-b', 2, { 'retention.ms': '3600000' })
    await proxy.createTopic('listed-a', 1, { 'cleanup.policy': 'compact' })
    await proxy.produce('json', 'listed-b/partitions/1', { records: [{ value: 1 }, { value: 2 }] })
    await proxy.get('/', '/brokers', '/topics', '/topics/', '/topics/listed-a')
    for (const rest of ['', '/', '/0', '/1', '/0/offsets', '/1/offsets'])
      await proxy.get(`/topics/listed-b/partitions${rest}`)
    await proxy.get('/topics/listed-b')
  },

  'what does not exist has an error code of its own': async proxy => {
    for (const rest of ['', '/partitions', '/partitions/0', '/partitions/0/offsets'])
      await proxy.get(`/topics/listed-never${rest}`)
    for (const partition of ['2', '-1', 'word', '2/offsets'])
      await proxy.get(`/topics/listed-b/partitions/${partition}`)
    await proxy.get('/topics/a%20b', '/nothing', '/topics/listed-a/nothing', '/topics')
    await proxy.send('DELETE', '/topics/listed-a')
    await proxy.send('PUT', '/topics/listed-a', {})
    await proxy.post('/topics', {})
  },

  'answers with the media type of v2 if the client accepts it': async proxy => {
    const ofJava = 'text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2'
    const ofGuide = `${V2}, application/vnd.kafka+json, application/json`
    for (const accept of [
      V2,
      '*/*',
      'application/*',
      ofJava,
      ofGuide,
      'application/json',
      mediaTypeOf('json'),
      'text/html',
    ])
      await proxy.send('GET', '/brokers', undefined, { accept })
  },
}
