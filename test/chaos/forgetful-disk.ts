/**
 * Takes O_DSYNC and O_DIRECT from the writes of a node's journal. The node loads this file before its own
 * program, and believes that its records are on the disk. See `power-control.ts`.
 *
 * A journal file ignores syncs too once it is in use. Otherwise its frames could outlive those of an earlier
 * file. Other syncs still work, or a new journal file would be short. The node would report either as damage.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const { open, fdatasync } = fs
const { O_DSYNC, O_DIRECT } = fs.constants
const journalsInUse = new Set<string>()

fs.open = ((path: string, flags: number, mode: number, opened: Parameters<typeof open>[1]) => {
  if (flags & O_DSYNC && path.endsWith('.journal')) journalsInUse.add(fs.realpathSync(path))
  open(path, flags & ~(O_DSYNC | O_DIRECT), mode, opened)
}) as typeof fs.open
fs.fdatasync = ((descriptor, synced) => {
  if (journalsInUse.has(fs.readlinkSync(`/proc/self/fd/${descriptor}`))) setImmediate(synced, null)
  else fdatasync(descriptor, synced)
}) as typeof fs.fdatasync
syncBuiltinESMExports()
