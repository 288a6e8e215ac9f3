/** Scenarios about configs, metadata, modes and contexts. Each one puts the global settings back. */
import type { Scenarios } from '../session.ts'
import { avro, record, referring, required, revision, revisions, rule } from './schemas.ts'

const having = (properties: object, schema: object) => ({ ...schema, metadata: { properties } })

export const configs: Scenarios = {
  'a config is merged, read and deleted': async registry => {
    const path = '/config/configured'
    await registry.get(path, `${path}?defaultToGlobal=true`)
    await registry.delete(path)
    for (const body of [
      { normalize: true },
      { compatibility: 'full' },
      { compatibilityGroup: 'major' },
      { normalize: null },
    ]) {
      await registry.put(path, body)
      await registry.get(path, `${path}?defaultToGlobal=true`)
    }
    for (const body of [{ compatibility: 'SIDEWAYS' }, { compatibilityLevel: 'NONE' }, {}, '', '{'])
      await registry.put(path, body)
    await registry.get(path, '/subjects?subjectPrefix=configured')
    await registry.delete(path, path)
    await registry.get(path)
  },

  'the global config applies where a subject has none': async registry => {
    await registry.put('/config', { compatibility: 'SIDEWAYS' })
    await registry.put('/config', { compatibility: 'NONE' })
    await registry.put('/config/strict', { compatibility: 'BACKWARD' })
    await registry.put('/config/partial', { normalize: true })
    for (const subject of ['loose', 'strict', 'partial']) {
      await registry.register(subject, avro('bytes'), avro('boolean'))
      await registry.get(`/config/${subject}`, `/config/${subject}?defaultToGlobal=true`)
    }
    await registry.get('/config')
    await registry.delete('/config', '/config')
    await registry.get('/config')
  },

  'an alias stands for another subject': async registry => {
    await registry.register('real', revision('Real', 1))
    await registry.put('/config/nickname', { alias: 'real' })
    await registry.register('nickname', revision('Real', 2))
    await registry.post('/subjects/nickname', revision('Real', 1))
    await registry.post('/compatibility/subjects/nickname/versions/latest', avro('int'))
    await registry.get('/subjects/nickname/versions/latest', '/subjects/real/versions', '/config/nickname')
    await registry.get('/subjects?subjectPrefix=nickname', '/schemas?subjectPrefix=nickname&aliases=true')
    await registry.register('nick', avro('bytes'))
    await registry.register('nicks', avro('bytes'))
    for (const prefix of ['nick', 'real']) await registry.get(`/schemas?subjectPrefix=${prefix}&aliases=true`)
    await registry.delete('/subjects/nickname/versions/2', '/config/nickname')
    await registry.get('/subjects/nickname/versions', '/subjects/real/versions')
  },

  'metadata is part of a schema, and is inherited': async registry => {
    const schema = revision('Described', 1)
    const metadata = { tags: { 'Described.field1': ['PII', 'OLD'] }, properties: { owner: 'a', area: 'b' } }
    const { id } = await registry.register('described', schema, { ...schema, metadata })
    await registry.register('described', revision('Described', 2), having({ owner: 'c' }, schema))
    await registry.register('described', { ...revision('Described', 3), metadata: {} })
    await registry.post('/subjects/described', { ...schema, metadata })
    await registry.get(`/schemas/ids/${id}`, '/schemas?subjectPrefix=described')
    for (const query of ['key=owner&value=a', 'key=owner&value=c&key=area&value=b', 'key=owner&value=d'])
      await registry.get(`/subjects/described/metadata?${query}`)
  },

  'a look-up without metadata finds a schema that has some': async registry => {
    const metadata = { properties: { secret: 'x\u001f\\u001f😀' }, sensitive: ['secret'] }
    await registry.register('found', { ...revision('Found', 1), metadata })
    await registry.post('/subjects/found', revision('Found', 1))
    await registry.post('/subjects/found', having({ other: 'y' }, revision('Found', 1)))
    await registry.register('found', revision('Found', 1))
  },

  'the metadata of a request beats the default, and loses to the override': async registry => {
    await registry.put('/config/merged', {
      defaultMetadata: { properties: { a: 'default', b: 'default', c: 'default' } },
      overrideMetadata: { properties: { c: 'override' } },
    })
    await registry.register(
      'merged',
      having({ b: 'request', c: 'request' }, revision('Merged', 1)),
      revision('Merged', 2),
    )
    await registry.post('/subjects/merged', revision('Merged', 2))
    await registry.get('/config/merged', '/subjects/merged/versions/2')
  },

  'a schema with rules is registered': async registry => {
    await registry.register('ruled', { ...revision('Ruled', 1), ruleSet: { domainRules: [rule] } })
    await registry.delete('/subjects/ruled', '/subjects/ruled?permanent=true')
  },

  'only the versions of one compatibility group are compared': async registry => {
    await registry.put('/config/grouped', { compatibility: 'BACKWARD', compatibilityGroup: 'major' })
    for (const [major, type] of [
      ['1', 'int'],
      ['1', 'string'],
      ['2', 'string'],
      ['1', 'bytes'],
      ['1', 'long'],
    ]) {
      await registry.post('/compatibility/subjects/grouped/versions', having({ major }, avro(type)))
      await registry.register('grouped', having({ major }, avro(type)))
    }
  },
}

export const modes: Scenarios = {
  'a mode is set, read and deleted': async registry => {
    const path = '/mode/moded'
    await registry.get(path, `${path}?defaultToGlobal=true`)
    await registry.delete(path)
    for (const body of [{ mode: 'SIDEWAYS' }, '', { mode: 'readonly' }]) await registry.put(path, body)
    await registry.put('/mode', { mode: 'SIDEWAYS' })
    await registry.get(path)
    await registry.delete(path, path)
    await registry.put(path, { mode: 'READONLY' })
    for (const body of [{}, { mode: null }]) {
      await registry.put(path, body)
      await registry.get(path)
    }
  },

  'READONLY refuses changes, but answers for a schema that exists': async registry => {
    await registry.register('frozen', revision('Frozen', 1))
    await registry.put('/config/frozen', { compatibility: 'FULL' })
    await registry.put('/mode/frozen', { mode: 'READONLY' })
    await registry.register('frozen', ...revisions('Frozen', 2))
    await registry.put('/config/frozen', { compatibility: 'NONE' })
    await registry.delete('/subjects/frozen/versions/1', '/subjects/frozen', '/config/frozen', '/mode/frozen')
    await registry.register('frozen', revision('Frozen', 2))
  },

  'the mode of a subject beats the global one': async registry => {
    await registry.put('/mode/open', { mode: 'READWRITE' })
    for (const [index, mode] of ['READONLY', 'READONLY_OVERRIDE'].entries()) {
      await registry.put('/mode', { mode })
      for (const subject of ['open', 'closed']) {
        await registry.register(subject, revision('Open', index))
        await registry.get(`/mode/${subject}?defaultToGlobal=true`)
      }
      await registry.put('/config', { compatibility: 'NONE' })
    }
    await registry.delete('/mode')
    await registry.get('/mode')
    await registry.put('/mode', { mode: 'READWRITE' })
  },

  'IMPORT needs an empty subject or registry, or force': async registry => {
    for (const path of ['/mode', '/mode/first']) {
      for (const query of ['', '?force=true']) await registry.put(`${path}${query}`, { mode: 'IMPORT' })
      await registry.get(path)
      await registry.put(path, { mode: 'READWRITE' })
    }
  },

  'IMPORT takes ids and versions, and checks no compatibility': async registry => {
    await registry.put('/mode/imported', { mode: 'IMPORT' })
    await registry.register('imported', avro('double'), { ...avro('double'), id: 1 })
    await registry.register(
      'imported',
      { ...avro('double'), id: 1_000, version: 5 },
      { ...avro('null'), id: 900 },
    )
    await registry.register(
      'imported',
      { ...avro('string'), id: 901, version: 2 },
      { ...avro('null'), id: 900 },
    )
    await registry.get(
      '/schemas?subjectPrefix=imported',
      '/schemas/ids/901',
      '/schemas/ids/1?fetchMaxId=true',
    )
    await registry.delete('/mode/imported')
    await registry.register('after-import', revision('AfterImport', 1))
    await registry.register('second-id', avro('string'))
  },

  'IMPORT names a version that has another schema': async registry => {
    await registry.put('/mode/overwritten', { mode: 'IMPORT' })
    for (const id of [902, 903])
      await registry.register('overwritten', { ...revision('Overwritten', id), id, version: 1 })
    await registry.delete('/subjects/overwritten', '/subjects/overwritten?permanent=true')
  },

  'IMPORT forgets the soft-deleted versions of its subject': async registry => {
    const { id } = await registry.register('cleared', revision('Cleared', 1))
    await registry.delete('/subjects/cleared')
    await registry.put('/mode/cleared', { mode: 'IMPORT' })
    await registry.get('/subjects/cleared/versions?deleted=true', `/schemas/ids/${id}`)
    await registry.register('cleared', { ...revision('Cleared', 2), id, version: 1 })
  },
}

export const contexts: Scenarios = {
  'a context has ids of its own': async registry => {
    await registry.register(':.a:placed', ...revisions('Placed', 2))
    const { guid } = await registry.post('/contexts/.b/subjects/placed/versions', revision('Placed', 2))
    await registry.register(':.:placed', revision('Placed', 3))
    await registry.get(
      '/contexts',
      '/contexts?offset=1&limit=1',
      '/contexts?contextPrefix=.b',
      `/schemas/guids/${guid}/ids`,
    )
    for (const context of ['.a', 'b', ':.:', ':.a:', '.unknown'])
      for (const rest of ['subjects/placed/versions/1', 'schemas/ids/1', 'subjects?subjectPrefix=placed'])
        await registry.get(`/contexts/${context}/${rest}`)
    await registry.get('/contexts/.a/subjects', '/contexts/.a/schemas', '/contexts/.a/schemas/ids/1/versions')
    for (const prefix of [':.a:', ':*:placed', ':.:placed', 'placed'])
      await registry.get(`/subjects?subjectPrefix=${prefix}`, `/schemas?subjectPrefix=${prefix}`)
  },

  'an id is searched in the contexts that have the subject': async registry => {
    await registry.register(':.a:elsewhere', revision('Elsewhere', 1))
    for (const subject of ['elsewhere', ':.a:', ':.a:elsewhere', ':.a:placed', ':.b:', ':.:elsewhere'])
      await registry.get(`/schemas/ids/3?subject=${subject}`, `/schemas/ids/3/subjects?subject=${subject}`)
    await registry.get('/subjects/elsewhere/versions', '/subjects/elsewhere/versions/1')
    await registry.post('/subjects/elsewhere', revision('Elsewhere', 1))
  },

  'a reference is in the context of its schema, unless it names another': async registry => {
    const outer = record('Near', required('to', 'Placed'))
    for (const subject of ['placed', ':.b:placed', 'base'])
      await registry.register(':.a:near', referring(outer, 'Placed', subject))
    await registry.get(
      '/subjects/:.a:near/versions/1?format=resolved',
      '/subjects/:.a:near/versions/1?referenceFormat=qualified',
    )
    for (const context of ['.a', '.b', '.'])
      await registry.get(`/subjects/:${context}:placed/versions/1/referencedby`)
    await registry.delete('/subjects/:.a:placed')
  },

  'a context has a config and a mode': async registry => {
    await registry.put('/config/:.c:', { compatibility: 'NONE' })
    await registry.register(':.c:free', avro('string'), avro('boolean'))
    await registry.put('/contexts/.c/mode', { mode: 'READONLY' })
    await registry.register(':.c:free', avro('int'))
    for (const kind of ['config', 'mode']) {
      await registry.get(
        `/${kind}`,
        `/${kind}/:.c:`,
        `/contexts/.c/${kind}`,
        `/${kind}/:.c:free`,
        `/${kind}/:.a:`,
      )
      await registry.get(`/${kind}/:.c:free?defaultToGlobal=true`, `/${kind}/:.a:?defaultToGlobal=true`)
    }
    await registry.put('/mode/:.d:', { mode: 'IMPORT' })
    await registry.register(':.d:copy', { ...avro('int'), id: 7, version: 3 })
    await registry.delete('/mode/:.c:', '/mode/:.d:')
    await registry.register(':.d:copy', avro('long'))
  },

  'the global config does not reach other contexts, but that of __GLOBAL does': async registry => {
    for (const path of ['/config', '/config/:.__GLOBAL:']) {
      await registry.put(path, { compatibility: 'FULL' })
      for (const subject of ['placed', ':.a:placed'])
        await registry.get(`/config/${subject}?defaultToGlobal=true`)
      await registry.delete(path)
    }
    await registry.register(':.__GLOBAL:subject', avro('int'))
  },

  'only an empty context can be deleted': async registry => {
    await registry.register(':.e:only', avro('int'))
    for (const path of ['/subjects/:.e:only', '/subjects/:.e:only?permanent=true'])
      await registry.delete('/contexts/.e', path)
    await registry.get('/contexts')
    await registry.delete('/contexts/.e')
    await registry.get('/contexts')
  },
}

/** This plays last, because Confluent uses up an id for the refused schema. */
export const last: Scenarios = {
  'refuses a schema that does not fit into a record': async registry => {
    await registry.register(
      'large',
      avro({ type: 'fixed', name: 'Large', size: 1, doc: 'x'.repeat(1_100_000) }),
    )
    await registry.get('/subjects/large/versions')
  },
}
