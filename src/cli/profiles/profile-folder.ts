/**
 * Keeps the profiles of a user. A profile is a `client.properties` with a name: it has the address of one
 * cluster, and the settings to connect to it.
 *
 *     loggerhead/profiles/NAME.properties
 *     loggerhead/current-profile             the name that `loggerhead profile use` has chosen
 *
 * Only the owner can read these files. The folder follows from the environment alone, so a command that gets
 * an environment without a home folder has no profiles. Tests rely on that.
 */
import { dirname, join } from 'node:path'
import { didYouMean } from '../../base/did-you-mean.ts'
import { hasCode, readWhole } from '../../base/disk.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { writePrivateFile } from '../../base/node/private-file.ts'
import { UsageError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'

const NAME = /^\w[\w.-]*$/
const ENDING = '.properties'

/** Returns the folder in which programs keep a user's settings, or undefined if there is no home folder. */
export function configHome(env: Terminal['env'], platform: NodeJS.Platform): string | undefined {
  if (env.XDG_CONFIG_HOME) return env.XDG_CONFIG_HOME
  if (platform === 'win32') return env.APPDATA || undefined
  if (!env.HOME) return undefined
  return join(env.HOME, platform === 'darwin' ? 'Library/Application Support' : '.config')
}

export class ProfileFolder {
  readonly #disk = new NodeDisk()
  readonly #home: string | undefined

  constructor(env: Terminal['env']) {
    this.#home = configHome(env, process.platform)
  }

  /** Returns the names of all profiles, sorted. */
  async names(): Promise<string[]> {
    const files = this.#home ? await this.#disk.list(this.#path('profiles')).catch(unlessMissing) : []
    return (files ?? [])
      .filter(file => file.endsWith(ENDING))
      .map(file => file.slice(0, -ENDING.length))
      .filter(name => NAME.test(name))
      .sort()
  }

  /** Returns the name that `use` has chosen. */
  async current(): Promise<string | undefined> {
    if (!this.#home) return undefined
    const bytes = await readWhole(this.#disk, this.#path('current-profile')).catch(unlessMissing)
    return bytes?.toString().trim() || undefined
  }

  /** Chooses the profile for commands that name no cluster. Without a name, they use none. */
  async use(name: string | undefined): Promise<void> {
    const path = this.#path('current-profile')
    if (name !== undefined) await this.#write(path, `${name}\n`)
    else if (await this.#disk.exists(path)) await this.#disk.remove(path)
  }

  /** Returns the file of a profile, which need not exist. */
  fileOf(name: string): string {
    if (NAME.test(name)) return this.#path('profiles', `${name}${ENDING}`)
    throw new UsageError(`${name} is not a valid profile name: use letters, digits, '.', '_' and '-'`)
  }

  /** Returns the file of a profile. Throws if it does not exist; `origin` says where the name comes from. */
  async require(name: string, origin?: string): Promise<string> {
    const names = await this.names()
    if (names.includes(name)) return this.fileOf(name)
    const advice = didYouMean(name, names) || '; loggerhead profile list shows the existing ones'
    throw new UsageError(`there is no profile ${name}${origin ? ` (${origin})` : ''}${advice}`)
  }

  async save(name: string, text: string): Promise<void> {
    await this.#write(this.fileOf(name), text)
  }

  /** If the profile is in use, it stays chosen, so that commands fail rather than go to another cluster. */
  async delete(name: string): Promise<void> {
    await this.#disk.remove(await this.require(name))
  }

  async #write(path: string, text: string): Promise<void> {
    await this.#disk.makeDirectory(dirname(path))
    await writePrivateFile(path, text)
  }

  #path(...names: string[]): string {
    if (!this.#home) throw new UsageError('profiles require a home directory: set HOME or XDG_CONFIG_HOME')
    return join(this.#home, 'loggerhead', ...names)
  }
}

/** A folder without access is that of another user, as after `sudo -u`, so it counts as missing too. */
function unlessMissing(error: unknown): undefined {
  if (['ENOENT', 'ENOTDIR', 'EACCES'].some(code => hasCode(error, code))) return undefined
  throw error
}
