/** `loggerhead volume …`: manages the replicated disks that Linux attaches over NBD. */

import type { Command } from 'commander'
import * as v from 'valibot'
import { parseBytes } from '../numbers.ts'
import { bytesText } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'
import {
  commandsFor,
  type ExportCommandKind,
  type ExportCommandRun,
  listExports,
  parseAllowRules,
} from './exports.ts'

const VOLUMES: ExportCommandKind = {
  noun: 'volume',
  service: 'volumes',
  rule: 'range[:ro]',
  columns: {
    size: view => bytesText(view.size!),
    used: view => bytesText(view.liveBytes),
    holder: ({ holder }) =>
      holder?.hasLease === false ? { alert: `${holder.name} (silent)` } : holder?.name,
    snapshots: view => view.snapshots?.length,
  },
}

const examples = `
Volumes require a listener: start the broker with --set loggerhead.volumes.listeners=nbd://localhost:10809.

Examples:
  loggerhead volume create db --size 20G --allow 10.0.0.0/24
  loggerhead volume describe db           show its holder, and the command that attaches it
  loggerhead volume snapshot db monday    clients can read it as db@monday
  loggerhead volume rollback db monday`

export function register(program: Command, terminal: Terminal): void {
  const parent = program
    .command('volume')
    .description('manage replicated block volumes that Linux attaches over NBD')
    .addHelpText('after', examples)
  const { add, withRules, addShared, addDelete } = commandsFor(parent, VOLUMES, terminal)
  const creating = add(
    'create',
    'create a volume; it uses disk space only for data that is written',
    async run => {
      const { name, options, send, print } = run
      const size = parseBytes(options.size!, '--size')
      await send('PUT', '', { size, rules: parseAllowRules(options) })
      await print({ name, size }, `volume ${name} was created with a size of ${bytesText(size)}`)
      await warnOfSpace(run, terminal)
    },
  )
  withRules(creating, " (default without authentication and ACLs: the broker's machine)").requiredOption(
    '--size <size>',
    'volume size, such as 20G',
  )
  addShared()
  add('resize <size>', 'grow a volume; clients see the new size when they reconnect', async run => {
    const size = parseBytes(run.argument, 'the size')
    await run.change('configure', { size }, `now has a size of ${bytesText(size)}`)
    await warnOfSpace(run, terminal)
  })
  add('snapshot <snapshot>', 'take a snapshot, which clients can read as VOLUME@SNAPSHOT', run =>
    run.change('snapshot', { name: run.argument }, `now has the snapshot ${run.argument}`),
  )
  add('delete-snapshot <snapshot>', 'delete a snapshot; asks for confirmation', async run => {
    if (await run.accepts(`${run.name}@${run.argument} cannot be restored`, 'Delete the snapshot?'))
      await run.change('deleteSnapshot', { name: run.argument }, `no longer has the snapshot ${run.argument}`)
  }).option('--yes', 'skip the confirmation prompt')
  add(
    'rollback <snapshot>',
    'roll back to a snapshot and delete later snapshots; asks for confirmation',
    rollback,
  ).option('--yes', 'skip the confirmation prompt')
  add('release', 'allow fenced holders to attach again; unmount the volume on them first', run =>
    run.change(
      'release',
      { isForced: run.options.force },
      run.options.force ? 'no longer has a holder' : 'no longer has fenced holders',
    ),
  ).option('--force', 'also fence the current holder, whose writes will then fail')
  addDelete()
}

async function rollback({ name, argument, accepts, read, print }: ExportCommandRun): Promise<void> {
  const loss = `${name} will lose everything written after ${argument}, and all later snapshots`
  if (!(await accepts(loss, 'Roll the volume back?'))) return
  const result = await read(v.object({ deleted: v.array(v.string()) }), 'POST', 'rollback', {
    name: argument,
  })
  const deleted = result.deleted.map(one => `snapshot ${one} was deleted`)
  await print(result, `volume ${name} was rolled back to ${argument}`, ...deleted)
}

/** Garbage can double the space of a volume. The change is done, so a failure here must not look like its. */
async function warnOfSpace({ api }: ExportCommandRun, terminal: Terminal): Promise<void> {
  const { rows = [], diskBytes } = (await listExports(api, 'volumes').catch(() => undefined)) ?? {}
  const total = rows.reduce((sum, row) => sum + ('problem' in row ? 0 : (row.size ?? 0)), 0)
  if (diskBytes && total > diskBytes / 2)
    terminal.note(
      `warning: the volumes total ${bytesText(total)}, which is more than half of the broker's ` +
        `${bytesText(diskBytes)}. If they fill up, the disk may run out of space`,
    )
}
