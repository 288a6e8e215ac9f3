/** Scenarios about ids, versions, deletion and references. */
import type { Scenarios } from '../session.ts'
import {
  avro,
  json,
  optional,
  protobuf,
  record,
  referring,
  required,
  revision,
  revisions,
} from './schemas.ts'

export const versions: Scenarios = {
  'a schema has one id in all subjects, and one version in each': async registry => {
    await registry.register('same-a', ...revisions('Same', 2), revision('Same', 1))
    const { id, guid } = await registry.register('same-b', revision('Same', 2))
    await registry.get('/subjects/same-a/versions', `/schemas/ids/${id}/versions`, `/schemas/guids/${guid}`)
  },

  'a refusal uses no version and no id': async registry => {
    await registry.register('refusal', revision('Refusal', 1), record('Refusal', required('other')))
    await registry.register(
      'refusal',
      avro('unknown'),
      json({}),
      protobuf('message A {}'),
      revision('Refusal', 2),
    )
  },

  'a request may name the next version, but no id': async registry => {
    for (const version of [2, 1, 1, 3, 2, -1])
      await registry.register('numbered', { ...revision('Numbered', 1), version })
    await registry.register('numbered', { ...revision('Numbered', 2), id: 5_000 })
    await registry.get('/schemas?subjectPrefix=numbered')
  },

  'a soft-deleted version is hidden, but readable by its id': async registry => {
    const { id, guid } = await registry.register('soft', ...revisions('Soft', 2))
    const path = '/subjects/soft/versions'
    await registry.delete(`${path}/2?permanent=true`, `${path}/2`, `${path}/2`)
    await registry.get(`/schemas/ids/${id}`, `/schemas/guids/${guid}`, `${path}?deletedOnly=true`)
    for (const query of ['', '?deleted=true']) {
      for (const rest of ['', '/2', '/2/schema', '/latest']) await registry.get(`${path}${rest}${query}`)
      await registry.get(`/schemas/ids/${id}/subjects${query}`, `/schemas/ids/${id}/versions${query}`)
      await registry.post(`/subjects/soft${query}`, revision('Soft', 2))
    }
    for (const query of ['', '&deleted=true', '&latestOnly=true', '&deleted=true&latestOnly=true'])
      await registry.get(`/schemas?subjectPrefix=soft${query}`)
    await registry.get(`${path}?deleted=true&deletedAsNegative=true`)
  },

  'a soft-deleted version takes no part in compatibility': async registry => {
    await registry.register('absent', revision('Absent', 1), record('Absent', optional('a')))
    const other = record('Absent', { name: 'a', type: 'string', default: '' })
    await registry.register('absent', other)
    await registry.delete('/subjects/absent/versions/latest')
    await registry.post('/compatibility/subjects/absent/versions/2', other)
    await registry.register('absent', other)
  },

  'a soft-deleted schema comes back with its id and a new version': async registry => {
    await registry.register('back', ...revisions('Back', 2))
    await registry.delete('/subjects/back/versions/1')
    await registry.register('back', revision('Back', 1))
    await registry.get('/subjects/back/versions?deleted=true', '/subjects/back/versions/1?deleted=true')
  },

  'a hard delete removes an id unless another subject has it': async registry => {
    const shared = await registry.register('hard-a', revision('Hard', 1))
    const own = await registry.register('hard-b', ...revisions('Hard', 2))
    for (const version of [2, 1]) {
      const path = `/subjects/hard-b/versions/${version}`
      await registry.delete(path, `${path}?permanent=true`, `${path}?permanent=true`)
    }
    for (const { id, guid } of [shared, own])
      await registry.get(`/schemas/ids/${id}`, `/schemas/ids/${id}/versions`, `/schemas/guids/${guid}`)
    await registry.get('/subjects?subjectPrefix=hard&deleted=true', `/schemas/ids/1?fetchMaxId=true`)
    await registry.register('hard-b', revision('Hard', 2))
  },

  'the latest version is deleted under its two names': async registry => {
    await registry.register('latest', ...revisions('Latest', 3))
    for (const version of ['latest', '-1', 'latest?permanent=true', '3?permanent=true'])
      await registry.delete(`/subjects/latest/versions/${version}`)
    await registry.get('/subjects/latest/versions?deleted=true')
    await registry.register('latest', revision('Latest', 4))
  },

  'versions go on after a soft delete of the subject, and begin again after a hard one': async registry => {
    const path = '/subjects/gone'
    const { id } = await registry.register('gone', ...revisions('Gone', 2))
    await registry.delete(`${path}?permanent=true`, path, path, `${path}/versions/1`)
    await registry.get(`/schemas/ids/${id}`, `${path}/versions/1`, `${path}/versions/latest?deleted=true`)
    for (const query of ['', 'deleted=true', 'deletedOnly=true']) {
      await registry.get(`/subjects?subjectPrefix=gone&${query}`, `${path}/versions?${query}`)
      await registry.post(`${path}?${query}`, revision('Gone', 1))
    }
    await registry.register('gone', revision('Gone', 3))
    await registry.get('/subjects?subjectPrefix=gone&deletedOnly=true')
    await registry.delete(path, `${path}?permanent=true`, `${path}?permanent=true`)
    await registry.get(`/schemas/ids/${id}`, `${path}/versions?deleted=true`)
    await registry.register('gone', revision('Gone', 1))
  },

  'the config and the mode of a subject end with the subject': async registry => {
    for (const [subject, target] of [
      ['whole', '/subjects/whole'],
      ['single', '/subjects/single/versions/1'],
    ]) {
      await registry.register(subject!, revision('Ending', 1))
      await registry.put(`/config/${subject}`, { compatibility: 'FULL' })
      await registry.put(`/mode/${subject}`, { mode: 'READWRITE' })
      for (const query of ['', '?permanent=true']) {
        await registry.delete(`${target}${query}`)
        await registry.get(`/config/${subject}`, `/mode/${subject}`)
      }
    }
  },

  'a version that others refer to cannot be deleted': async registry => {
    const target = '/subjects/target/versions/1'
    await registry.register('target', revision('Target', 1))
    for (const name of ['B', 'A'])
      await registry.register(
        `referrer-${name}`,
        referring(record(name, required('to', 'Target')), 'Target', 'target'),
      )
    await registry.get(`${target}/referencedby`, `${target}/referencedby?offset=1&limit=1`)
    await registry.delete(target, '/subjects/target', '/subjects/referrer-A', '/subjects/referrer-B')
    await registry.get(`${target}/referencedby`, `${target}/referencedby?deleted=true`)
    await registry.delete(target, `${target}?permanent=true`, '/subjects/target?permanent=true')
    await registry.register(
      'referrer-C',
      referring(record('C', required('to', 'Target')), 'Target', 'target'),
    )
    await registry.get('/subjects/referrer-A/versions/1?deleted=true&format=resolved')
    await registry.delete('/subjects/referrer-A?permanent=true', '/subjects/referrer-B?permanent=true')
    await registry.delete(`${target}?permanent=true`)
  },

  'a reference names a version that exists, or the latest': async registry => {
    const outer = record('Outer', required('to', 'Inner'))
    await registry.register('inner', ...revisions('Inner', 2))
    await registry.register(
      'outer',
      outer,
      referring(outer, 'Inner', 'unknown'),
      referring(outer, 'Inner', 'inner', 3),
    )
    await registry.register('outer', { ...outer, references: [{ name: 'Inner', subject: 'inner' }] })
    const { id } = await registry.register('outer', referring(outer, 'Inner', 'inner', -1))
    for (const version of [-1, 2, 1])
      await registry.post('/subjects/outer', referring(outer, 'Inner', 'inner', version))
    await registry.register('outer', referring(outer, 'Inner', 'inner', 1))
    await registry.get(`/schemas/ids/${id}`, '/subjects/outer/versions/1', '/schemas?subjectPrefix=outer')
    await registry.get(`/schemas/ids/${id}?referenceFormat=qualified`)
  },

  'a schema of Avro is found with its references written out': async registry => {
    const { schema } = await registry.send<{ schema: string }>(
      'GET',
      '/subjects/outer/versions/1?format=resolved',
    )
    await registry.post('/subjects/outer', { schema })
    await registry.register('outer', { schema })
  },

  'a change in a referenced schema counts for compatibility': async registry => {
    const formats = {
      avro: [
        'Part',
        (type: string) => record('Part', required('a', type)),
        record('Whole', required('part', 'Part')),
      ],
      json: [
        'part.json',
        (type: string) => json({ type }),
        json({ items: { $ref: 'part.json' }, type: 'array' }),
      ],
      protobuf: [
        'part.proto',
        (type: string) => protobuf(`message Part { ${type.replace('boolean', 'bool')} a = 1; }`),
        protobuf('import "part.proto"; message Whole { Part part = 1; }'),
      ],
    } as const
    for (const [format, [name, part, whole]] of Object.entries(formats)) {
      await registry.put(`/config/part-${format}`, { compatibility: 'NONE' })
      await registry.register(`part-${format}`, part('string'), part('boolean'))
      for (const version of [1, 2])
        await registry.register(`whole-${format}`, referring(whole, name, `part-${format}`, version))
    }
  },

  'two paths may lead to the same reference': async registry => {
    await registry.register('base', revision('Base', 1))
    for (const name of ['Left', 'Right'])
      await registry.register(name, referring(record(name, required('base', 'Base')), 'Base', 'base'))
    const top = record('Top', required('left', 'Left'), required('right', 'Right'))
    const { id } = await registry.register('top', referring(referring(top, 'Left', 'Left'), 'Right', 'Right'))
    await registry.get(`/schemas/ids/${id}/schema?format=resolved`, '/subjects/base/versions/1/referencedby')
  },
}
