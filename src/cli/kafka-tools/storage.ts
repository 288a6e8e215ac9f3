/**
 * `kafka-storage`. A broker formats its data folder when it first starts, so `format` only passes on the
 * users of `--add-scram`, in a file that the start reads and removes.
 */
import { makeDurableDirectory } from '../../base/disk.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { NodeRandom } from '../../base/node/node-random.ts'
import { writePrivateFile } from '../../base/node/private-file.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { firstUsersPathOf } from '../../settings/secret-files.ts'
import { configFrom } from '../config-options.ts'
import { joinFolderOwner } from '../leave-root.ts'
import type { KafkaTool } from './tool.ts'
import type { ToolRun } from './tool-run.ts'

export const kafkaStorage: KafkaTool = {
  command: 'start',
  options: '',
  synonyms: {
    '-t': '--cluster-id',
    '-c': '--config',
    '-g': '--ignore-formatted',
    '-s': '--standalone',
    '-S': '--add-scram',
    '-r': '--release-version',
  },
  actions: {
    'random-uuid': { run: tool => tool.print(newUuid(new NodeRandom())) },
    format: {
      options:
        '--cluster-id= --config= --add-scram= --ignore-formatted --standalone --no-initial-controllers --initial-controllers= --release-version= --feature= --as-root',
      run: format,
    },
  },
}

async function format(tool: ToolRun): Promise<void> {
  const users = new Map<string, string>()
  for (const text of tool.all('--add-scram')) {
    const [name, password] = ['name', 'password'].map(
      key => new RegExp(`[[,]\\s*${key}=("?)(.+?)\\1(?:,|\\]$)`).exec(text)?.[2],
    )
    if (!name || !password || (users.get(name) ?? password) !== password)
      return tool.refuse(
        'requires one password for each user, as in --add-scram SCRAM-SHA-512=[name=NAME,password=TEXT]',
      )
    users.set(name, password)
  }
  if (users.size === 0) return
  const disk = new NodeDisk()
  const files: string[] = []
  // Scripts also name files that only other images generate.
  for (const path of tool.all('--config')) if (await disk.exists(path)) files.push(path)
  const config = await configFrom({ config: files, set: [] })
  await joinFolderOwner(
    { terminal: tool.terminal, options: { asRoot: tool.has('--as-root') } },
    config.logDirs[0]!,
  )
  await makeDurableDirectory(disk, config.logDirs[0]!)
  await writePrivateFile(firstUsersPathOf(config), JSON.stringify(Object.fromEntries(users)))
}
