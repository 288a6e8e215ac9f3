/** The variables and files of this process, for the placeholders in its settings. */
import { readFileSync, realpathSync } from 'node:fs'
import { sep } from 'node:path'
import type { SecretSources } from '../secret-sources.ts'

export const processSecrets: SecretSources = {
  get env() {
    return process.env
  },
  readText: path => readFileSync(path, 'utf8'),
  realPath: path => realpathSync(path).replaceAll(sep, '/'),
}
