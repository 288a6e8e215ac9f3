/** The routes for mirrors. The rights on the group `mirror.NAME` say who may see or delete one. */

import * as v from 'valibot'
import { deleteGroup } from '../../../client/groups.ts'
import { AclOperation } from '../../../security/acl.ts'
import { onGroup } from '../../api/rights.ts'
import { jsonResponse } from '../../router.ts'
import type { Caller } from '../../service.ts'
import { withPrincipalClient } from '../core/context.ts'
import { route } from '../core/route.ts'
import { workerCall, workerList } from '../state/worker-calls.ts'
import {
  DescribedMirror,
  type MirrorDefinition,
  MirrorName,
  MirrorRequest,
  mirrorGroupOf,
} from './definition.ts'
import { holdHistory, mirrorKind } from './mirrors.ts'
import { kvUserOf } from './rights.ts'

const put = workerCall(mirrorKind, 'put', { access: 'create' }, (one, wanted: Omit<MirrorDefinition, 'id'>) =>
  one.put(wanted),
)
const describe = workerCall(mirrorKind, 'describe', { access: 'read' }, async one => one.describe())
const remove = workerCall(mirrorKind, 'delete', { access: 'change' }, one => one.delete())
export const listMirrors = workerList(mirrorKind, 'list', one => one.mirror && one.describe())

export const mirrorRemotes = [put, describe, remove, listMirrors, holdHistory]

const Named = v.strictObject({ name: MirrorName })

export const mirrorRoutes = {
  'PUT /mirrors/:name': route({
    summary: 'Mirrors the keys under a prefix, and their changes, into a compacted topic.',
    input: Named,
    body: MirrorRequest,
    responses: {
      200: {
        description: 'The mirror already existed, and now runs as the caller.',
        schema: DescribedMirror,
      },
      201: { description: 'The new mirror.', schema: DescribedMirror },
    },
    // The owner checks all rights. Without this one, a caller must not even create `__push_state`.
    right: ({ name }) => [onGroup(mirrorGroupOf(name), AclOperation.READ)],
    async serve({ name }, call, request) {
      const storeUser = await kvUserOf(call)
      const storeUserId = storeUser && call.host.auth.userIdOf(storeUser)
      const wanted = { ...request, name, creator: call.principal as Caller, storeUser, storeUserId }
      const { isNew, mirror } = await put.call(call.bus, name, wanted)
      return jsonResponse(isNew ? 201 : 200, mirror)
    },
  }),

  'GET /mirrors': route({
    summary: 'Lists the mirrors that the caller may see.',
    responses: {
      200: { description: 'The mirrors.', schema: v.object({ mirrors: v.array(DescribedMirror) }) },
    },
    right: 'filtered',
    async serve(_, { bus, host, principal }) {
      const mirrors = (await listMirrors.call(bus, {})).filter(({ name }) =>
        host.auth.allows(principal, onGroup(mirrorGroupOf(name))),
      )
      return jsonResponse(200, { mirrors: mirrors.sort((a, b) => (a.name < b.name ? -1 : 1)) })
    },
  }),

  'GET /mirrors/:name': route({
    summary: 'Returns the progress of a mirror, or the reason why it is failing.',
    input: Named,
    responses: { 200: { description: 'The mirror.', schema: DescribedMirror } },
    right: ({ name }) => [onGroup(mirrorGroupOf(name))],
    async serve({ name }, call) {
      return jsonResponse(200, await describe.call(call.bus, name, {}))
    },
  }),

  'DELETE /mirrors/:name': route({
    summary: 'Stops a mirror and keeps its topic.',
    input: Named,
    responses: { 204: { description: 'The mirror has stopped.' } },
    right: ({ name }) => [onGroup(mirrorGroupOf(name), AclOperation.DELETE)],
    async serve({ name }, call) {
      await remove.call(call.bus, name, {})
      // If this fails, the checkpoint stays until its topic is deleted. No later mirror accepts it.
      await withPrincipalClient(call.host, call.principal, client =>
        deleteGroup(client, mirrorGroupOf(name)),
      ).catch(() => {})
      return { status: 204 }
    },
  }),
}
