/** The route for volumes and file systems. It asks their service as the caller, so that checks all rights. */
import * as v from 'valibot'
import { Exports } from '../exports/contract.ts'
import { LISTING, pageOf } from './listing.ts'
import { route } from './route.ts'

export const exportRoutes = {
  'GET /exports': route({
    summary: 'Lists the volumes or file systems that the caller can see.',
    input: v.strictObject({ port: v.picklist(['volumes', 'files']), ...LISTING }),
    right: 'delegated',
    async serve({ port, ...listing }, call) {
      const exports = await call.host.use(Exports[port], call)
      const { rows, total } = pageOf(await exports.names(), listing, name => name)
      return { rows: await Promise.all(rows.map(name => exports.summarize(name))), total }
    },
  }),
}
