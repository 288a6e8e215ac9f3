/**
 * The routes with which operators manage one kind of exports. docs/reference/cli.md lists them.
 *
 * Invariant: an address list opens the data to its addresses. Only a caller who may read and write can set
 * one.
 */
import * as v from 'valibot'
import { AclOperation } from '../../security/acl.ts'
import { onBlobLog, onCluster } from '../api/rights.ts'
import { type ApiCall, type ApiRoute, routeBuilder } from '../api/route.ts'
import type { Routes } from '../router.ts'
import { type ExportAdmin, type ExportContext, nameSchema } from './export-admin.ts'

/** The exports in one response. Each costs two calls to its leader. */
const PAGE_ROWS = 100
const DATA_RIGHTS = ['READ', 'WRITE'] as const

interface Call extends ApiCall {
  readonly admin: ExportAdmin
}

const route = routeBuilder<Call>()
/** Other parameters are ignored: the command line sends `force` with every request. */
const Named = v.object({ name: nameSchema })

export function exportRoutesOf({ kind, logs }: ExportContext): Routes<ApiRoute<Call, Promise<object>>> {
  const { service, noun } = kind
  const on = (name: string, ...rights: (keyof typeof AclOperation)[]) =>
    rights.map(right => onBlobLog(logs.prefix + name, AclOperation[right]))
  const changes = Object.entries(kind.changes).map(([command, { input, rights = [] }]) => [
    `POST /${service}/:name/${command}`,
    route({
      summary: `Runs the command ${command} on a ${noun}.`,
      input: Named,
      body: input,
      isAudited: rights.includes('DELETE'),
      right: ({ name }, body) => on(name, 'ALTER', ...rights, ...('rules' in body ? DATA_RIGHTS : [])),
      serve: ({ name }, { admin }, body) => admin.change(name, command, body),
    }),
  ])
  return {
    [`GET /${service}`]: route({
      summary: `Lists the ${noun}s that the caller may describe.`,
      input: v.object({ after: v.optional(v.string(), '') }),
      right: 'filtered',
      async serve({ after }, call) {
        const names = (await call.admin.names()).filter(name => name > after)
        const rows = await Promise.all(names.slice(0, PAGE_ROWS).map(name => call.admin.summarize(name)))
        return { rows, isTruncated: names.length > PAGE_ROWS, diskBytes: await diskBytesFor(call) }
      },
    }),
    [`PUT /${service}/:name`]: route({
      summary: `Creates a ${noun}.`,
      input: Named,
      body: kind.creation,
      right: ({ name }) => on(name, 'CREATE', ...DATA_RIGHTS),
      serve: ({ name }, { admin }, body) => admin.create(name, body),
    }),
    [`GET /${service}/:name`]: route({
      summary: `Describes a ${noun}.`,
      input: Named,
      right: ({ name }) => on(name, 'DESCRIBE'),
      serve: ({ name }, { admin }) => admin.describe(name),
    }),
    ...Object.fromEntries(changes),
    [`DELETE /${service}/:name`]: route({
      summary: `Deletes a ${noun}.`,
      input: v.object({ name: nameSchema, force: v.optional(v.string()) }),
      right: ({ name }) => on(name, 'DELETE'),
      serve: ({ name, force }, { admin }) => admin.delete(name, force === 'true'),
    }),
  }
}

async function diskBytesFor({ host, principal }: Call): Promise<number | undefined> {
  if (!host.auth.allows(principal, onCluster())) return undefined
  const answer = await host.unchecked.introspection.ask(host.membership.nodeId, 'summary', {})
  if (answer.silence) return undefined
  return answer.value.disks.reduce((sum, { totalBytes }) => sum + totalBytes, 0) || undefined
}
