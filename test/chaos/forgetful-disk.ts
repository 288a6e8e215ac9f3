/**
 * Takes O_DSYNC and O_DIRECT from the writes of a node's journal. The node loads this file before its own
 * program, and believes that its records are on the disk. See `power-control.ts`.
 *
 * Other syncs still work. Without them, a new journal file would be short, and the node would report damage.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const { open } = fs

fs.open = ((path: string, flags: number, mode: number, opened: Parameters<typeof open>[1]) =>
  open(path, flags & ~(fs.constants.O_DSYNC | fs.constants.O_DIRECT), mode, opened)) as typeof fs.open
syncBuiltinESMExports()
