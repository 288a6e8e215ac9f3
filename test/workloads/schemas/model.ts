/**
 * Models one subject that takes one request at a time, with the compatibility level BACKWARD. Pure.
 * It shares no code with the registry.
 */
import type { Answer, Call, Request, Version } from './history.ts'

/** The versions of a subject in their order, with the soft-deleted ones. */
export type Subject = readonly Version[]

interface Outcome extends Answer {
  readonly next: Subject
}

/** Returns the subject after a call, or undefined if it would have given another answer. */
export function apply(subject: Subject, { request, answer }: Call): Subject | undefined {
  const { status, versions, next } = carryOut(subject, request)
  if (!answer) return next
  if (status !== answer.status || versions.length !== answer.versions.length) return undefined
  if (!answer.versions.every((seen, index) => agree(seen, versions[index]!))) return undefined
  // Which id a new schema gets depends on the other subjects. So the first answer that has it decides.
  const idOf = ({ version }: Version) => answer.versions.find(seen => seen.version === version)?.id
  return next.map(one => ({ ...one, id: one.id ?? idOf(one) }))
}

function agree(seen: Partial<Version>, known: Partial<Version>): boolean {
  const names = Object.keys(seen) as (keyof Version)[]
  return names.every(name => known[name] === undefined || known[name] === seen[name])
}

function carryOut(subject: Subject, request: Request): Outcome {
  const find = (test: (one: Version) => boolean) => {
    const versions = subject.filter(test)
    return { status: versions.length > 0 ? 200 : 404, versions, next: subject }
  }
  switch (request.kind) {
    case 'list':
      return { status: 200, versions: subject, next: subject }
    case 'read id':
      return find(({ id }) => id === request.id)
    case 'look up':
      return find(({ schema, isDeleted }) => schema === request.schema && !isDeleted)
    case 'register':
      return register(subject, request.schema)
    case 'delete':
      return remove(subject, request)
    case 'put': {
      const { kind, ...put } = request
      const next = [...subject.filter(({ version }) => version !== put.version), put]
      return { status: 200, versions: [], next: next.sort((a, b) => a.version - b.version) }
    }
  }
}

function register(subject: Subject, schema: string): Outcome {
  const same = subject.find(one => one.schema === schema)
  if (same && !same.isDeleted) return { status: 200, versions: [same], next: subject }
  const latest = subject.findLast(({ isDeleted }) => !isDeleted)
  if (latest && latest.schema.split('_')[0] !== schema.split('_')[0])
    return { status: 409, versions: [], next: subject }
  // A soft-deleted version of the schema gives way, and hands on its id.
  const added = { version: (subject.at(-1)?.version ?? 0) + 1, schema, id: same?.id, isDeleted: false }
  return { status: 200, versions: [added], next: [...subject.filter(one => one !== same), added] }
}

function remove(subject: Subject, { version, isPermanent }: Request & { kind: 'delete' }): Outcome {
  const named = subject.filter(one => version === undefined || one.version === version)
  const live = named.filter(({ isDeleted }) => !isDeleted)
  const versions = isPermanent ? (live.length === 0 ? named : []) : live
  const next = subject.flatMap(one => {
    if (!versions.includes(one)) return one
    return isPermanent ? [] : { ...one, isDeleted: true }
  })
  return { status: versions.length > 0 ? 200 : 404, versions, next }
}
