/**
 * Limits the memory or the disk speed of a broker with a Linux control group (version 1 or 2). Requires root
 * and a writable control group hierarchy.
 */
import { existsSync, readFileSync } from 'node:fs'
import { mkdir, rmdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { until } from '../support/harness/process.ts'

/**
 * The resources that the tests limit: memory and disk access. The names are those of control groups in
 * version 2.
 */
type Controller = 'memory' | 'io'

const nameInVersion1 = { memory: 'memory', io: 'blkio' } as const

export class ControlGroup {
  readonly #folder: string
  readonly #version: 1 | 2

  private constructor(folder: string, version: 1 | 2) {
    this.#folder = folder
    this.#version = version
  }

  /** Tries to create a control group. Returns the reason if this fails, and undefined otherwise. */
  static async obstacle(controller: Controller): Promise<string | undefined> {
    try {
      const group = await ControlGroup.create(controller)
      await group.remove()
      return undefined
    } catch (error) {
      return error instanceof Error ? error.message : String(error)
    }
  }

  static async create(controller: Controller): Promise<ControlGroup> {
    const name = `loggerhead-load-${process.pid}`
    const old = mountOf('cgroup', nameInVersion1[controller])
    if (old !== undefined) return ControlGroup.#make(join(old, name), 1)
    const root = mountOf('cgroup2')
    if (root === undefined) throw new Error('no control groups are mounted')
    await writeFile(join(root, 'cgroup.subtree_control'), `+${controller}`)
    return ControlGroup.#make(join(root, name), 2)
  }

  static async #make(folder: string, version: 1 | 2): Promise<ControlGroup> {
    await mkdir(folder)
    return new ControlGroup(folder, version)
  }

  /**
   * The beginning of a command line that runs another command in this group. The other command and its
   * arguments follow.
   */
  get under(): string[] {
    return ['sh', '-c', `echo $$ > '${this.#folder}/cgroup.procs' && exec "$@"`, 'sh']
  }

  async limitMemory(bytes: number): Promise<void> {
    if (this.#version === 2) {
      await this.#write('memory.max', String(bytes))
      if (existsSync(join(this.#folder, 'memory.swap.max'))) await this.#write('memory.swap.max', '0')
      return
    }
    await this.#write('memory.limit_in_bytes', String(bytes))
    const both = 'memory.memsw.limit_in_bytes'
    if (existsSync(join(this.#folder, both))) await this.#write(both, String(bytes))
  }

  /** Limits the speed of writes to a device. */
  async limitWriting(device: string, bytesPerSecond: number): Promise<void> {
    if (this.#version === 2) await this.#write('io.max', `${device} wbps=${bytesPerSecond}`)
    else await this.#write('blkio.throttle.write_bps_device', `${device} ${bytesPerSecond}`)
  }

  /** The highest memory use so far, including the page cache. Undefined if the kernel does not report it. */
  get memoryPeakBytes(): number | undefined {
    const name = this.#version === 2 ? 'memory.peak' : 'memory.max_usage_in_bytes'
    const path = join(this.#folder, name)
    return existsSync(path) ? Number(readFileSync(path, 'utf8')) : undefined
  }

  /** Number of processes that the kernel has killed because of the memory limit. */
  get kills(): number {
    const name = this.#version === 2 ? 'memory.events' : 'memory.oom_control'
    const [, count] = /^oom_kill (\d+)$/m.exec(readFileSync(join(this.#folder, name), 'utf8')) ?? []
    return Number(count ?? 0)
  }

  /** Waits until all processes of the group have ended, and then removes the group. */
  async remove(): Promise<void> {
    await until(
      'the control group to be empty',
      () =>
        rmdir(this.#folder).then(
          () => true,
          () => false,
        ),
      10_000,
    )
  }

  #write(name: string, text: string): Promise<void> {
    return writeFile(join(this.#folder, name), text)
  }
}

function mountOf(type: 'cgroup' | 'cgroup2', option?: string): string | undefined {
  const mounts = readFileSync('/proc/mounts', 'utf8')
    .split('\n')
    .map(line => line.split(' '))
  return mounts.find(mount => mount[2] === type && (!option || mount[3]?.split(',').includes(option)))?.[1]
}
