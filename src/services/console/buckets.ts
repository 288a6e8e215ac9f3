/** The routes for buckets. Each asks the object store as the caller, so that checks all rights. */
import * as v from 'valibot'
import { HttpError } from '../../base/http/http.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { Buckets } from '../objects/contract.ts'
import { LISTING, pageOf } from './listing.ts'
import { type ConsoleCall, Download, route } from './route.ts'

const name = v.pipe(v.string(), v.maxBytes(1_024))
const OBJECT = { input: v.strictObject({ bucket: name, key: name }), right: 'delegated' } as const

export const bucketRoutes = {
  'GET /buckets': route({
    summary: 'Lists the buckets that the caller can see. A bucket without a leader has no summary.',
    input: v.strictObject(LISTING),
    right: 'delegated',
    async serve(listing, call) {
      const objects = await open(call)
      const { rows, total } = pageOf(await objects.bucketNames(), listing, name => name)
      const describe = async (name: string) => ({
        name,
        summary: await objects.describeBucket(name).catch(unlessAway),
      })
      return { rows: await Promise.all(rows.map(describe)), total }
    },
  }),

  'GET /objects': route({
    summary: 'Lists the objects and prefixes directly below a prefix. The next page starts after `last`.',
    input: v.strictObject({
      bucket: name,
      prefix: v.optional(name, ''),
      after: v.optional(name, ''),
      limit: LISTING.limit,
    }),
    right: 'delegated',
    serve: async ({ bucket, limit, ...page }, call) =>
      (await open(call)).list(bucket, { ...page, max: limit }),
  }),

  'GET /object': route({
    summary: 'Describes the current version of an object.',
    ...OBJECT,
    serve: async ({ bucket, key }, call) => (await open(call)).describe(bucket, key),
  }),

  'GET /object/content': route({
    summary: 'Downloads the current version of an object.',
    ...OBJECT,
    serve: async ({ bucket, key }, call) =>
      new Download(key.split('/').at(-1) || 'object', (await open(call)).read(bucket, key)),
  }),
}

function open(call: ConsoleCall) {
  return call.host.use(Buckets, call)
}

function unlessAway(error: unknown): undefined {
  if (!(error instanceof HttpError || error instanceof KafkaError)) throw error
}
