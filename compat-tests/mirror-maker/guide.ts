/**
 * Runs the commands of `docs/guides/mirror-maker.md` as they are written, for one move between two clusters.
 * Only the two addresses are replaced.
 */
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'
import { lastLines, launch, runOrThrow } from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'
import { connectArguments, ensureConnectJars } from '../support/connect-jars.ts'

export interface Guide {
  /** Runs the block of commands that contains `words`, and returns its output. */
  type(words: string): Promise<string>
  /** Runs the first block. Returns a function that stops MirrorMaker as Ctrl-C does. */
  startMirrorMaker(): () => Promise<unknown>
}

/** Prepares a shell in which the guide moves clients between the clusters with these addresses. */
export async function openGuide(from: string, to: string): Promise<Guide> {
  const page = await readFile(join(root, 'docs/guides/mirror-maker.md'), 'utf8')
  const blocks = Array.from(page.matchAll(/^```sh\n(.*?)^```/gms), ([, block]) =>
    block!.replaceAll('old-cluster:9092', from).replaceAll('new-cluster:9092', to),
  )
  const shell = (words: string) => ['-ec', blocks.find(block => block.includes(words))!]
  const cwd = await createDownload()
  const env = {
    ...process.env,
    PATH: [join(cwd, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter),
  }
  return {
    type: words => runOrThrow('sh', shell(words), { cwd, env }),
    startMirrorMaker() {
      const log = join(cwd, 'mirror-maker.log')
      const mirrorMaker = launch('sh', shell('mm2.properties'), log, { cwd, env })
      onTestFinished(({ task }) => {
        if (task.result?.state === 'fail') console.log(lastLines(log, 60))
        mirrorMaker.kill('SIGKILL')
      })
      return () => {
        mirrorMaker.kill('SIGINT')
        return mirrorMaker.ended
      }
    },
  }
}

/** Returns a folder whose `bin` has MirrorMaker's script, as a download of Kafka does, and `loggerhead`. */
async function createDownload(): Promise<string> {
  await ensureConnectJars()
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-mirror-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  await mkdir(join(folder, 'bin'))
  await symlink(join(root, 'bin/loggerhead.js'), join(folder, 'bin/loggerhead'))
  const args = connectArguments('org.apache.kafka.connect.mirror.MirrorMaker', [])
  const script = `#!/bin/sh\nexec java ${args.map(arg => `'${arg}'`).join(' ')} "$@"\n`
  await writeFile(join(folder, 'bin/connect-mirror-maker.sh'), script, { mode: 0o755 })
  return folder
}
