/**
 * `loggerhead cluster recover --data DIR`: lets a stopped broker continue the cluster alone, after the
 * majority of the brokers was lost for good. The others join it with empty folders, or with `--follow`.
 */
import type { Disk } from '../../../base/disk.ts'
import { nodeWorld } from '../../../base/node/node-world.ts'
import type { Random } from '../../../base/random.ts'
import { requireKnownLevel } from '../../../cluster/folder-inspection.ts'
import {
  followRecovery,
  formatRecoveryPoint,
  parseRecoveryPoint,
  type QuorumState,
  recoverQuorum,
} from '../../../cluster/membership/recover-quorum.ts'
import { METADATA_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { isLiveCopy } from '../../../storage/directory/copied-directory.ts'
import { lockFolders, requireIdentity } from '../../../storage/directory/data-folder.ts'
import type { OfflineDirectory } from '../../../storage/directory/offline-directory.ts'
import { isConfirmed } from '../../confirm.ts'
import { InputError } from '../../failure.ts'
import { leaveRoot, type RootOptions } from '../../leave-root.ts'
import { printResult } from '../../output/results.ts'
import { pairLines } from '../../output/table.ts'
import type { CommandRun } from '../../terminal.ts'

interface FolderOptions extends RootOptions {
  follow?: string
  json?: boolean
  dry?: boolean
  yes?: boolean
}

export async function recoverFolder(run: CommandRun<FolderOptions>, data: string): Promise<void> {
  const { disk, clock, random } = nodeWorld()
  await leaveRoot(run, data.split(','))
  const root = await findMetadataRoot(disk, data)
  const identity = await requireIdentity(disk, root)
  await requireKnownLevel({ disk, clock }, root)
  const [lock] = await lockFolders(disk, [root], 'loggerhead cluster recover')
  try {
    if (await isLiveCopy(disk, root, identity))
      throw new InputError(
        `${root} was copied while its broker was running: run loggerhead repair ${root} first`,
      )
    const folder = { disk, clock, root, identity }
    if (run.options.follow === undefined) await continueAlone(run, folder, random)
    else await follow(run, folder, run.options.follow)
  } finally {
    await lock!.release()
  }
}

/** Returns the folder with the metadata, if `data` lists several, as `log.dirs` does. */
async function findMetadataRoot(disk: Disk, data: string): Promise<string> {
  for (const root of data.split(',')) if (await disk.exists(`${root}/${METADATA_TOPIC}-0`)) return root
  return data
}

async function continueAlone(run: CommandRun<FolderOptions>, folder: OfflineDirectory, random: Random) {
  const { nodeId } = folder.identity
  const isAlone = ({ voters }: QuorumState) => voters.length === 1 && voters[0] === nodeId
  const question = `Recover the cluster from broker ${nodeId} alone?`
  const decide = async (state: QuorumState) =>
    !run.options.dry && !isAlone(state) && (await isConfirmed(run, linesOf(nodeId, state), question))
  const { point, ...state } = (await recoverQuorum(folder, decide, random)) ?? refuse(folder)
  if (!point && !run.options.dry && !isAlone(state)) return
  const recoveryPoint = point && formatRecoveryPoint(point)
  await printResult(run, { nodeId, ...state, recovered: point !== undefined, recoveryPoint }, () => {
    if (recoveryPoint) return nextSteps(nodeId, recoveryPoint)
    return isAlone(state) ? [`Broker ${nodeId} does not depend on other brokers.`] : linesOf(nodeId, state)
  })
}

async function follow(run: CommandRun<FolderOptions>, folder: OfflineDirectory, text: string) {
  const point = parseRecoveryPoint(text)
  if (!point)
    throw new InputError(
      `--follow ${text} is not the recovery point that loggerhead cluster recover --data printed`,
    )
  const { nodeId, clusterUuid } = folder.identity
  const notes = [
    "If a partition has already been recovered without this broker, the broker's replica of it is replaced.",
  ]
  const question = `Add broker ${nodeId} to the recovered cluster?`
  const decide = async () => !run.options.dry && (await isConfirmed(run, notes, question))
  const { point: reached, ...state } = (await followRecovery(folder, point, decide)) ?? refuse(folder)
  const follows = reached !== undefined || clusterUuid === point.clusterUuid
  if (!follows && !run.options.dry) return
  await printResult(run, { nodeId, ...state, follows }, () =>
    follows
      ? [`Broker ${nodeId} now belongs to the recovered cluster. Start it with the same settings as before.`]
      : [`Broker ${nodeId} can join the recovered cluster with its existing data.`, ...notes],
  )
}

function refuse({ root }: OfflineDirectory): never {
  throw new InputError(
    `${root} contains no metadata: specify the first directory in log.dirs of a broker that still has its ` +
      'data',
  )
}

function linesOf(nodeId: number, { voters, newestTerm, endOffset }: QuorumState): string[] {
  return [
    ...pairLines([
      ['BROKER', nodeId],
      ['VOTERS', voters.join(', ')],
      ['METADATA', `term ${newestTerm}, offset ${endOffset}`],
    ]),
    '',
    'Use this only if a majority of these voters is permanently lost. Stop all other brokers first.',
    'If several brokers remain, compare their METADATA with --dry. Choose the one with the highest',
    'term, and then the highest offset. Changes that it does not have, such as new topics, are lost.',
    'The recovered cluster rejects the old data of all other brokers. Never start a majority of the lost',
    'brokers with their old directories: they would serve the old data under the same cluster id.',
  ]
}

function nextSteps(nodeId: number, recoveryPoint: string): string[] {
  return [
    `Broker ${nodeId} can now run the cluster alone. Next:`,
    `1. Start broker ${nodeId} with the same settings as before.`,
    '2. Run loggerhead cluster recover to recover the partitions that have also lost a majority.',
    '3. Start the lost brokers one at a time, with empty data directories. They replicate all data again.',
    '',
    'If another broker survived, it can keep its records. Run this on its data directory, and start it ' +
      'before step 2:',
    `loggerhead cluster recover --data DIR --follow ${recoveryPoint}`,
  ]
}
