/**
 * Closes folders and files to other users on Windows. Windows ignores modes, and what is created below `C:\`
 * inherits the right of every user to read and change it.
 */
import { dirname, resolve } from 'node:path'

/** SYSTEM and the administrators, who can take any file anyway, as root can. */
const TRUSTED_SIDS = ['S-1-5-18', 'S-1-5-32-544']
const PROGRAM_MS_MAX = 10_000

export class WindowsAccess {
  readonly #programs: string
  /** What is created in these folders inherits the right permissions, so no program has to run for it. */
  readonly #settled = new Set<string>()
  #userSid: Promise<string | undefined> | undefined

  /** The programs get full paths, because Windows searches the working directory first. */
  constructor(systemRoot = process.env.SystemRoot ?? 'C:\\Windows') {
    this.#programs = `${systemRoot}/System32`
  }

  /**
   * Replaces the inherited permissions of a new folder or file. Those that an operator has given to the path
   * itself stay. Like a mode, this has no effect where the file system does not let the user set permissions.
   */
  async closeToOthers(path: string, kind: 'folder' | 'file'): Promise<void> {
    const absolute = resolve(path)
    if (this.#isInSettled(absolute)) return
    this.#userSid ??= this.#run('whoami', ['/user', '/fo', 'csv', '/nh']).then(
      output => /"(S-1-[\d-]+)"\s*$/.exec(output)?.[1],
    )
    const user = await this.#userSid
    if (!user) return // the others' rights must not be removed unless this user gets some
    const rights = kind === 'folder' ? '(OI)(CI)F' : 'F'
    const grants = [user, ...TRUSTED_SIDS].map(sid => `*${sid}:${rights}`)
    await this.#run('icacls', [absolute, '/grant:r', ...grants, '/inheritance:r'])
    if (kind === 'folder') this.keep(absolute)
  }

  /** Accepts the permissions of a folder for all that is created in it. */
  keep(folder: string): void {
    this.#settled.add(resolve(folder))
  }

  #isInSettled(path: string): boolean {
    const parent = dirname(path)
    return parent !== path && (this.#settled.has(parent) || this.#isInSettled(parent))
  }

  #run(program: string, args: readonly string[]): Promise<string> {
    const { execFile } = process.getBuiltinModule('node:child_process')
    const options = { windowsHide: true, timeout: PROGRAM_MS_MAX }
    return new Promise(done => {
      execFile(`${this.#programs}/${program}.exe`, args, options, (_, output) => done(output))
    })
  }
}

/** Undefined on other systems, where modes do this work. */
export const windowsAccess = process.platform === 'win32' ? new WindowsAccess() : undefined
