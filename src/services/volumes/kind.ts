/** Describes volumes for their operators. */
import * as v from 'valibot'
import { type ExportKind, nameSchema, rulesSchema } from '../exports/export-admin.ts'
import { VOLUME_BYTES_MAX } from './state/header.ts'
import type { VolumeMachine } from './state/machine.ts'

const size = v.pipe(
  v.number(),
  v.check(
    bytes => bytes > 0 && bytes <= VOLUME_BYTES_MAX && bytes % 512 === 0,
    ({ input }) => `${input} bytes is not a multiple of 512 between 512 bytes and 1 PiB`,
  ),
)
const rules = v.pipe(
  rulesSchema,
  v.check(all => !all.some(rule => rule.trustsRoot), 'a volume has no users, so root does not apply'),
)
const named = v.strictObject({ name: nameSchema })

export const volumeKind: ExportKind<VolumeMachine> = {
  service: 'volumes',
  noun: 'volume',
  creation: v.strictObject({ size, rules: v.optional(rules) }),
  changes: {
    configure: { input: v.partial(v.strictObject({ size, rules })) },
    snapshot: { input: named },
    deleteSnapshot: { input: named, rights: ['DELETE'] },
    rollback: { input: named, rights: ['WRITE', 'DELETE'] },
    release: { input: v.strictObject({ isForced: v.optional(v.boolean()) }) },
  },
  describe: volume => volume.write('describe', {}),
  commandFor: (name, { scheme, host, port }) =>
    `nbd-client -N ${name}/$(hostname)${scheme === 'nbds' ? ' -enable-tls' : ''} ${host} ${port} /dev/nbd0`,
}
