/** Scenarios about the form of requests: paths, parameters, media types and bodies. */
import type { Scenarios } from '../session.ts'
import { avro, revision, revisions } from './schemas.ts'

export const requests: Scenarios = {
  'an empty registry has no subjects, and has its defaults': async registry => {
    await registry.get('/', '/subjects', '/schemas', '/schemas/types', '/contexts', '/config', '/mode')
    await registry.get('/schemas/ids/1', '/associations/resources/-/orders?resourceType=topic')
    await registry.post('/', {})
  },

  'describes the server': async registry => {
    await registry.get('/v1/metadata/id', '/v1/metadata/version')
  },

  'a schema is read by its id, its GUID and its version': async registry => {
    const { id, guid } = await registry.register('first', avro({ type: 'string' }))
    for (const rest of ['', '/schema', '/subjects', '/versions', '?fetchMaxId=true', '?subject=first'])
      await registry.get(`/schemas/ids/${id}${rest}`)
    await registry.get(`/schemas/guids/${guid}`, `/schemas/guids/${guid}/ids`, '/subjects/first/versions')
    for (const version of ['1', 'latest', '-1', 'LATEST'])
      for (const rest of ['', '/schema', '/referencedby'])
        await registry.get(`/subjects/first/versions/${version}${rest}`)
    await registry.post('/subjects/first', avro('string'))
  },

  'what does not exist has an error code of its own': async registry => {
    for (const rest of ['', '/1', '/latest', '/1/schema', '/1/referencedby'])
      await registry.get(`/subjects/unknown/versions${rest}`)
    for (const rest of ['', '/schema', '/referencedby'])
      await registry.get(`/subjects/first/versions/2${rest}`)
    for (const rest of ['', '/schema', '/subjects', '/versions'])
      await registry.get(`/schemas/ids/9999${rest}`)
    const guid = '/schemas/guids/00000000-0000-0000-0000-000000000000'
    await registry.get(guid, `${guid}/ids`, '/schemas/guids/word', '/schemas/ids/0', '/schemas/ids/-1')
    await registry.get('/schemas/ids/word', '/schemas/ids/2147483648', '/schemas/ids/1?subject=unknown')
    await registry.post('/subjects/unknown', avro('string'))
    await registry.post('/subjects/first', avro('long'))
    await registry.delete('/subjects/unknown', '/subjects/unknown/versions/1', '/subjects/first/versions/2')
    await registry.delete('/subjects/unknown?permanent=true', '/subjects/unknown/versions/latest')
  },

  'refuses versions that cannot exist': async registry => {
    for (const version of ['0', '-2', 'word', '2147483648', '1.0']) {
      const path = `/subjects/first/versions/${version}`
      await registry.get(path, `${path}/schema`, `${path}/referencedby`)
      await registry.delete(path)
      await registry.post(`/compatibility${path}`, avro('string'))
    }
  },

  'refuses unknown paths and methods': async registry => {
    await registry.get('/nothing', '/subjects/first/nothing', '/subjects/first', '/subjects?limit=word')
    await registry.get('/compatibility/subjects/first/versions')
    await registry.put('/subjects/first/versions', avro('string'))
    await registry.post('/config', { compatibility: 'NONE' })
    await registry.delete('/subjects', '/schemas/ids/1')
  },

  'refuses bodies that hold no schema': async registry => {
    const bodies = ['', '{', '[]', 'null', {}, { schema: null }, { schema: '' }, { schema: { type: 'int' } }]
    const schemas = [{ schema: '{' }, avro('unknown'), { ...avro('int'), schemaType: 'XML' }]
    for (const path of [
      '/subjects/bodies/versions',
      '/subjects/first',
      '/compatibility/subjects/first/versions/1',
    ])
      for (const body of [...bodies, ...schemas]) await registry.post(path, body)
    await registry.register(
      'bodies',
      { ...avro('int'), schemaType: 'avro' },
      { ...avro('int'), references: 1 },
    )
    await registry.register('bodies', { schemaType: 'JSON', schema: '{"type":"unknown"}' })
    await registry.register('bodies', { schemaType: 'PROTOBUF', schema: 'message {' })
    await registry.get('/subjects/bodies/versions')
  },

  'takes four media types, or none': async registry => {
    const names = ['vnd.schemaregistry.v1+json', 'vnd.schemaregistry+json', 'json', 'octet-stream']
    const others = ['application/json; charset=utf-8', 'application/x-www-form-urlencoded', 'text/plain']
    for (const type of [...names.map(name => `application/${name}`), undefined, ...others])
      await registry.send('POST', '/subjects/first', avro('string'), { 'content-type': type })
  },

  'answers with the media type that the client accepts': async registry => {
    const ofJava = 'text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2'
    const types = ['*/*', 'application/json', 'application/vnd.schemaregistry+json', 'application/*', ofJava]
    for (const accept of [...types, 'application/json, text/plain, */*', 'text/html'])
      for (const path of ['/schemas/ids/1', '/schemas/ids/9999'])
        await registry.send('GET', path, undefined, { accept })
  },

  'ignores what it does not know': async registry => {
    const nulls = {
      schemaType: null,
      references: null,
      metadata: null,
      ruleSet: null,
      id: null,
      version: null,
    }
    for (const more of [
      { unknown: 1 },
      nulls,
      { id: -1, version: 0 },
      { schemaType: 'AVRO', references: [] },
    ])
      await registry.register('lenient', { ...revision('Lenient', 1), ...more })
    await registry.post('/subjects/lenient/versions/?unknown=1&normalize=False', revision('Lenient', 1))
    for (const rest of ['/', '?unknown=1', '?deleted=False', '?deleted=True', '?deleted=word', '/1/?format='])
      await registry.get(`/subjects/lenient/versions${rest}`)
  },

  'a subject may have any characters': async registry => {
    for (const name of ['a/b.proto', 'a b', 'a+b', 'a%b', 'a:b', 'a"b', 'größe-😀']) {
      const subject = encodeURIComponent(`named-${name}`)
      await registry.register(subject, avro('bytes'))
      await registry.get(`/subjects/${subject}/versions/1`, `/subjects?subjectPrefix=${subject}`)
    }
    await registry.get('/subjects/named-a+b/versions', '/subjects?subjectPrefix=named-')
    for (const subject of ['__GLOBAL', '__EMPTY']) await registry.register(subject, avro('bytes'))
  },

  'lists in pages': async registry => {
    await registry.register('paged-b', ...revisions('Paged', 3))
    await registry.register('paged-c', revision('Paged', 1))
    const { id } = await registry.register('paged-a', revision('Paged', 1))
    const lists = [
      '/subjects?subjectPrefix=paged&',
      '/schemas?subjectPrefix=paged&',
      '/subjects/paged-b/versions?',
    ]
    for (const list of [...lists, `/schemas/ids/${id}/subjects?`, `/schemas/ids/${id}/versions?`])
      for (const page of ['limit=-1', 'limit=2', 'offset=1&limit=1', 'offset=9', 'limit=0'])
        await registry.get(`${list}${page}`)
    await registry.get('/schemas?subjectPrefix=paged&latestOnly=true')
    await registry.get(`/schemas/ids/${id}?subject=paged-b`, `/schemas/ids/${id}?subject=paged-c`)
  },
}
