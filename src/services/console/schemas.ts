/**
 * The routes for the schema registry. Each calls the registry's REST API as the caller, so the registry
 * checks all rights and limits. Without a leader, reads show what this broker has, and say so.
 */
import * as v from 'valibot'
import { HttpError } from '../../base/http/http.ts'
import { urlPath } from '../../base/http/url-path.ts'
import { SCHEMA_TYPES } from '../../schemas/formats.ts'
import { apiError } from '../api/failure.ts'
import { nonNegativeInteger } from '../api/input.ts'
import { type SchemaAccess, SchemaRegistry } from '../registry/contract.ts'
import { LISTING, pageOf } from './listing.ts'
import { type ConsoleCall, route } from './route.ts'

const REASONS_MAX = 20
const REASON_LENGTH_MAX = 1_000
const REFERRERS_MAX = 20
/** The registry words each reason why a schema is incompatible like this. */
const REASON = /^against version (\d+): (.*?)(?: \((\w+) at (.*)\))?$/s

const subject = v.pipe(v.string(), v.nonEmpty())
const version = v.pipe(nonNegativeInteger, v.minValue(1))
const reference = v.strictObject({ name: v.string(), subject, version })
const proposal = v.strictObject({
  subject,
  schemaType: v.picklist(SCHEMA_TYPES),
  schema: v.string(),
  references: v.optional(v.array(reference), []),
})
/** A schema may have a mebibyte by default, and JSON escapes its quotes. */
const PROPOSAL = { input: proposal, right: 'delegated', bodyBytesMax: 2 << 20 } as const
const setting = v.optional(
  v.pipe(v.nullable(v.string()), v.description('null restores the inherited value.')),
)

interface StoredVersion extends Partial<Omit<v.InferOutput<typeof proposal>, 'schema'>> {
  readonly id: number
  readonly version: number
  readonly schema: string
  readonly ts?: number
  readonly deleted: boolean
}

export const consoleSchemaRoutes = {
  'GET /subjects': route({
    summary: 'Lists the subjects that the caller can see, with their latest versions.',
    input: v.strictObject({ ...LISTING, deleted: v.optional(v.boolean(), false) }),
    right: 'delegated',
    async serve({ deleted, ...listing }, call) {
      const { schemas, isCurrent } = await reading(call)
      const names = await schemas.request<string[]>('GET', `/subjects?deletedOnly=${deleted}`)
      // The registry has sorted them.
      const { rows, total } = pageOf(
        names,
        listing,
        name => name,
        () => 0,
      )
      const summaries = rows.map(name => summaryOf(schemas, name).catch(unlessRefused))
      const described = (await Promise.all(summaries)).map((summary, at) => ({ name: rows[at]!, summary }))
      return { rows: described, total, settings: await settingsOf(schemas, ''), isCurrent }
    },
  }),

  'GET /subject': route({
    summary: "Returns a subject's version numbers, compatibility level and mode.",
    input: v.strictObject({ subject }),
    right: 'delegated',
    async serve({ subject }, call) {
      const { schemas, isCurrent } = await reading(call)
      return {
        ...(await versionsOf(schemas, subject)),
        settings: await settingsOf(schemas, subject),
        isCurrent,
      }
    },
  }),

  'GET /subject/version': route({
    summary: 'Returns a schema, the versions it references, and the first versions that reference it.',
    input: v.strictObject({ subject, version }),
    right: 'delegated',
    async serve({ subject, version }, call) {
      const { schemas } = await reading(call)
      const place = urlPath`/subjects/${subject}/versions/${version}`
      const stored = await schemas.request<StoredVersion>(
        'GET',
        `${place}?deleted=true&referenceFormat=qualified`,
      )
      const {
        id,
        schema,
        schemaType = 'AVRO',
        references = [],
        ts: registeredAt,
        deleted: isDeleted,
      } = stored
      const ids = await schemas.request<number[]>('GET', `${place}/referencedby?limit=${REFERRERS_MAX}`)
      const context = /^:\.[^:]*:/.exec(subject)?.[0] ?? ''
      const versionsWith = (id: number) =>
        schemas.request<{ subject: string; version: number }[]>(
          'GET',
          urlPath`/schemas/ids/${id}/versions?subject=${context}&limit=${REFERRERS_MAX}`,
        )
      const found = await Promise.all(ids.map(id => versionsWith(id).catch(unlessRefused)))
      const referrers = found.flatMap(versions => versions ?? []).slice(0, REFERRERS_MAX)
      return { version, id, schemaType, schema, references, referrers, registeredAt, isDeleted }
    },
  }),

  'POST /subject/check': route({
    summary: 'Returns the reasons why the registry would reject a schema as invalid or incompatible.',
    ...PROPOSAL,
    isSafe: true,
    async serve({ subject, ...definition }, call) {
      const place = urlPath`/compatibility/subjects/${subject}/versions?verbose=true`
      const { messages } = await (await open(call)).request<{ messages: string[] }>('POST', place, definition)
      return { reasons: messages.slice(0, REASONS_MAX).map(reasonOf), total: messages.length }
    },
  }),

  'POST /subject/versions': route({
    summary: 'Registers a schema and returns its ID.',
    ...PROPOSAL,
    async serve({ subject, ...definition }, call) {
      const place = urlPath`/subjects/${subject}/versions`
      const { id } = await (await open(call)).request<{ id: number }>('POST', place, definition)
      return { id }
    },
  }),

  'PUT /subject/settings': route({
    summary: 'Sets the compatibility level or mode of a subject, or the default if no subject is given.',
    input: v.strictObject({ subject: v.optional(v.string(), ''), level: setting, mode: setting }),
    right: 'delegated',
    async serve({ subject, level, mode }, call) {
      const schemas = await open(call)
      if (level === null) await inheritLevel(schemas, subject)
      else if (level !== undefined)
        await schemas.request('PUT', urlPath`/config/${subject}`, { compatibility: level })
      if (mode !== undefined) await schemas.request('PUT', urlPath`/mode/${subject}`, { mode })
    },
  }),

  'DELETE /subject': route({
    summary: 'Deletes a subject or one version. A permanent delete requires a soft delete first.',
    input: v.strictObject({
      subject,
      version: v.optional(version),
      isPermanent: v.optional(v.boolean(), false),
    }),
    right: 'delegated',
    async serve({ subject, version, isPermanent }, call) {
      const place = urlPath`/subjects/${subject}` + (version ? `/versions/${version}` : '')
      await (await open(call)).request('DELETE', `${place}?permanent=${isPermanent}`)
    },
  }),
}

function open(call: ConsoleCall): Promise<SchemaAccess> {
  return call.host.use(SchemaRegistry, call)
}

async function reading(call: ConsoleCall) {
  const schemas = await open(call)
  return { schemas, isCurrent: await schemas.catchUp() }
}

async function versionsOf(schemas: SchemaAccess, subject: string) {
  const place = urlPath`/subjects/${subject}/versions?deleted=true&deletedAsNegative=true`
  const numbers = await schemas.request<number[]>('GET', place)
  return { versions: numbers.map(Math.abs), deleted: numbers.filter(one => one < 0).map(Math.abs) }
}

async function summaryOf(schemas: SchemaAccess, subject: string) {
  const { versions, deleted } = await versionsOf(schemas, subject)
  const live = versions.length - deleted.length
  const place = urlPath`/subjects/${subject}/versions/${live > 0 ? 'latest' : versions.at(-1)!}?deleted=true`
  const { version, id, schemaType = 'AVRO', ts } = await schemas.request<StoredVersion>('GET', place)
  const { level, mode } = await settingsOf(schemas, subject)
  return { versions: live || deleted.length, version, id, schemaType, registeredAt: ts, level, mode }
}

/** Returns the level and the mode that apply to a subject, and whether it inherits each. */
async function settingsOf(schemas: SchemaAccess, subject: string) {
  const read = async (kind: string, field: string) => {
    const get = (inherits: boolean) =>
      schemas.request<Record<string, string>>('GET', urlPath`/${kind}/${subject}?defaultToGlobal=${inherits}`)
    const own = await get(false).catch(unlessRefused)
    return { value: (own ?? (await get(true)))[field]!, isInherited: !own }
  }
  return { level: await read('config', 'compatibilityLevel'), mode: await read('mode', 'mode') }
}

/** A config is inherited only as a whole, so deleting it would also drop an alias, or rules that encrypt. */
async function inheritLevel(schemas: SchemaAccess, subject: string): Promise<void> {
  const place = urlPath`/config/${subject}`
  const own = await schemas.request<object>('GET', `${place}?defaultToGlobal=false`).catch(unlessRefused)
  const others = Object.entries(own ?? {}).flatMap(([name, value]) =>
    name === 'compatibilityLevel' || value === undefined ? [] : name,
  )
  if (others.length > 0) {
    const text = `the default level would also remove ${others.join(', ')}: choose a level by its name instead`
    throw apiError(409, 'NOT_PERMITTED', text)
  }
  await schemas.request('DELETE', place)
}

function reasonOf(message: string) {
  const text = message.slice(0, REASON_LENGTH_MAX)
  const [, version, advice = text, kind, place] = REASON.exec(text) ?? []
  return { version: version === undefined ? undefined : Number(version), advice, kind, place }
}

/** Swallows the error for something that is missing or hidden, such as the subject of an alias. */
function unlessRefused(error: unknown): undefined {
  if (!(error instanceof HttpError) || error.response.status >= 500) throw error
}
