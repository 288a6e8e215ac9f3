/**
 * Makes the syncs of a node do nothing. The node loads this file before its own program, and believes that
 * everything it has written is on the disk. See `power-control.ts`.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const { open } = fs

fs.open = ((path: string, flags: number, mode: number, opened: Parameters<typeof open>[1]) =>
  open(path, flags & ~fs.constants.O_DSYNC, mode, opened)) as typeof fs.open
fs.fdatasync = ((_descriptor: number, synced: fs.NoParamCallback) =>
  void setImmediate(synced, null)) as typeof fs.fdatasync
fs.fdatasyncSync = () => {}
syncBuiltinESMExports()
