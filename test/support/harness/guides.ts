/**
 * Reads the programs with which the pages in `docs/guides` begin, so that tests can run them as they are
 * written. After a program, "The output includes:" introduces lines that the program must print.
 */
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { listFiles, root } from './source-files.ts'

export interface Guide {
  /** The name of the file, such as `kv.md`. */
  readonly name: string
  /** The text before the first code block. */
  readonly introduction: string
  /** The language of the first code block, such as `sh`. */
  readonly language: string
  readonly program: string
  /** Lines that the program prints in this order. It may print others between them. */
  readonly printed: readonly string[]
}

export const guides: readonly Guide[] = listFiles('docs/guides').map(path => {
  const page = readFileSync(join(root, path), 'utf8')
  const [, introduction = page, language = '', program = '', printed] =
    /^(.*?)```(\w*)\n(.*?)```\n(?:\nThe output includes:\n\n```txt\n(.*?)\n```)?/s.exec(page) ?? []
  return { name: basename(path), introduction, language, program, printed: printed?.split('\n') ?? [] }
})

/** Returns whether the program needs a client for Kafka, which only `compat-tests` installs. */
export const needsNodeClient = ({ program }: Guide) => /from '(@?kafkajs|@confluentinc)/.test(program)

export const needsDocker = ({ program }: Guide) => program.startsWith('docker ')

export const needsHelm = ({ program }: Guide) => program.startsWith('helm ')

export const needsJava = ({ program }: Guide) => program.includes('bin/connect-mirror-maker.sh')

/** Returns the lines that a guide promises, from the first one on that an output lacks. */
export function missingLines({ printed }: Guide, output: string): string[] {
  const missing = [...printed]
  for (const line of output.split('\n')) if (line === missing[0]) missing.shift()
  return missing
}
