/** Describes file systems for their operators. */
import * as v from 'valibot'
import { formatAddress } from '../../base/network.ts'
import { type ExportKind, rulesSchema } from '../exports/export-admin.ts'
import type { FileSystemMachine } from './state/machine.ts'

const quotaBytes = v.nullish(v.pipe(v.number(), v.safeInteger(), v.minValue(1)))

export const fileSystemKind: ExportKind<FileSystemMachine> = {
  service: 'files',
  noun: 'file system',
  creation: v.strictObject({ quotaBytes, rules: v.optional(rulesSchema) }),
  changes: { configure: { input: v.strictObject({ quotaBytes, rules: v.optional(rulesSchema) }) } },
  async describe(fileSystem) {
    const { rules, quotaBytes, bytes, inodes } = await fileSystem.read('describe', {})
    return { rules, size: quotaBytes, usedBytes: bytes, inodes }
  },
  commandFor(name, { host, port }) {
    const source = formatAddress({ host, port: `/${name}` })
    return `mount -t nfs -o vers=3,tcp,port=${port},mountport=${port},nolock ${source} /mnt`
  },
}
