/**
 * Finds the export for a name, with the rights of a client.
 *
 *     db          the volume, read-only
 *     db/host-a   the volume for the holder host-a; read-only while another holder has it
 *     db@monday   a snapshot, read-only
 *
 * Invariant: a holder is opened only after the goodbyes that this broker has heard for its volume.
 */
import { type BlobLogs, CommandError } from '../../../blob-log/blob-log.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { HOLDER_LENGTH_MAX, isExportName } from '../../exports/names.ts'
import { failVolume } from '../state/header.ts'
import type { VolumeMachine } from '../state/machine.ts'
import { NbdAttachment } from './attachment.ts'
import type { NbdExport } from './disk.ts'
import type { NbdSession } from './session.ts'
import { NbdStandby } from './standby.ts'

export class ExportResolver {
  readonly #volumes: BlobLogs<VolumeMachine>
  /** The connections that are detaching, with the ids of their volumes. */
  readonly #leaving = new Map<Promise<void>, string>()

  constructor(volumes: BlobLogs<VolumeMachine>) {
    this.#volumes = volumes
  }

  /** Opens an export. With `probe`, the volume does not change, and the result is only for describing it. */
  async open(session: NbdSession, exportName: string, command: 'open' | 'probe'): Promise<NbdExport> {
    const { address } = session
    const [, name = '', holder, snapshot] = /^([^/@]*)(?:\/(.*)|@(.*))?$/.exec(exportName) ?? []
    if (!isExportName(name) || !isExportName(holder ?? snapshot ?? name, HOLDER_LENGTH_MAX))
      failVolume('NoSuchVolume', 'an export name must be VOLUME, VOLUME/HOLDER or VOLUME@SNAPSHOT')
    session.require('READ', name)
    const volume = await session.hold(() => this.#volumes.find(name))
    if (!volume) failVolume('NoSuchVolume', `there is no volume ${name}: run \`loggerhead volume create\``)
    if (!holder || !session.allows('WRITE', name, command === 'probe'))
      return { volume, ...(await session.hold(() => volume.read('inspect', { address, snapshot }))) }
    for (const [left, id] of [...this.#leaving]) if (id === volume.id) await left
    const { size, connection, isHeld } = await session.hold(() => volume.write(command, { holder, address }))
    if (isHeld) return { volume, size, standby: new NbdStandby(session, volume, holder) }
    if (connection === undefined) return { volume, size }
    const attachment = new NbdAttachment(session, volume, { holder, connection, address })
    if (command === 'open') attachment.renewSoon()
    return { volume, size, attachment }
  }

  /** Yields the names of the volumes and snapshots that a client may read. */
  async *list(session: NbdSession): AsyncGenerator<string> {
    for (const volume of await session.hold(() => this.#volumes.list())) {
      if (!session.allows('READ', volume.name)) continue
      try {
        await session.hold(() => volume.read('inspect', { address: session.address }))
        const { snapshots } = await session.hold(() => volume.write('describe', {}))
        yield* [volume.name, ...snapshots.map(({ name }) => `${volume.name}@${name}`)]
      } catch (error) {
        if (!(error instanceof CommandError || error instanceof KafkaError)) throw error
      }
    }
  }

  /** Detaches after `drained`. QEMU does not wait for that before its next process connects. */
  async leave({ volume, attachment, standby }: NbdExport, drained: Promise<void>): Promise<void> {
    const leaving = attachment ?? standby
    if (!leaving) return drained
    const left = drained.then(() => leaving.detach())
    this.#leaving.set(left, volume.id)
    await left
    this.#leaving.delete(left)
  }
}
