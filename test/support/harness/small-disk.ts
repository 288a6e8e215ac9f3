/**
 * Provides a disk that is small enough to fill: a tmpfs, or an ext4 file system in an image file. A ballast
 * file takes up the free space, as the files of another program might. Requires root.
 */
import { mkdir, mkdtemp, open, rm, stat, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run, runOrThrow, until } from './process.ts'
import { Volume } from './volume.ts'

export const smallDiskKinds = ['tmpfs', 'ext4'] as const
export type SmallDiskKind = (typeof smallDiskKinds)[number]

const chunk = Buffer.alloc(1 << 20, 'ballast ')

const blockBytes = 4_096
/** The space that is filled by writing. The rest is allocated at once, which is much faster. */
const writtenBytes = 8 << 20

/** Handles the error of a write. Returns false if the disk is full, and throws any other error. */
function isNoSpace(error: NodeJS.ErrnoException): false {
  if (error.code === 'ENOSPC') return false
  throw error
}

export class SmallDisk {
  readonly mountPoint: string
  /** The volume that contains the disk, so that its power can be cut. Undefined for a tmpfs. */
  readonly volume: Volume | undefined
  readonly #release: () => Promise<void>

  private constructor(mountPoint: string, release: () => Promise<void>, volume?: Volume) {
    this.mountPoint = mountPoint
    this.volume = volume
    this.#release = release
  }

  static async create(kind: SmallDiskKind, megabytes: number): Promise<SmallDisk> {
    if (kind === 'ext4') {
      const volume = await Volume.create(megabytes)
      return new SmallDisk(volume.mountPoint, () => volume.remove(), volume)
    }
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-small-disk-'))
    const mountPoint = join(folder, 'mount')
    await mkdir(mountPoint)
    const remove = () => rm(folder, { recursive: true, force: true })
    await runOrThrow('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', mountPoint]).catch(
      async error => {
        await remove()
        throw error
      },
    )
    return new SmallDisk(mountPoint, async () => {
      const isFree = async () => (await run('umount', [mountPoint])).code === 0
      await until('the tmpfs to be free', isFree, 10_000, 100)
      await remove()
    })
  }

  /**
   * Returns the reason why this machine cannot create a small disk with the file system `kind`, or undefined
   * if it can.
   */
  static async obstacle(kind: SmallDiskKind): Promise<string | undefined> {
    try {
      await (await SmallDisk.create(kind, 16)).remove()
      return undefined
    } catch (error) {
      return error instanceof Error ? error.message.split('\n').slice(0, 2).join(' ') : String(error)
    }
  }

  get #ballast(): string {
    return join(this.mountPoint, 'ballast')
  }

  async availableBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.mountPoint)
    return bavail * bsize
  }

  /**
   * Enlarges the ballast file until only `leftBytes` are free. If `leftBytes` is 0, the file grows until a
   * write fails, so that it also takes the space that is reserved for root.
   */
  async fill(leftBytes = 0): Promise<void> {
    await this.#allocate((await this.availableBytes()) - leftBytes - writtenBytes)
    const file = await open(this.#ballast, 'a')
    try {
      for (let bytes = chunk.length; ;) {
        const room = (await this.availableBytes()) - leftBytes
        if (leftBytes > 0 && room <= 0) return
        const wanted = leftBytes > 0 ? Math.min(bytes, room) : bytes
        const isWritten = await file.write(chunk.subarray(0, wanted)).then(() => true, isNoSpace)
        if (isWritten) continue
        if (bytes === blockBytes) return
        bytes = blockBytes
      }
    } finally {
      await file.close()
    }
  }

  /** Enlarges the ballast file without writing to it. If this is impossible, `fill` writes everything. */
  async #allocate(bytes: number): Promise<void> {
    if (bytes <= 0) return
    const size = await stat(this.#ballast).then(
      found => found.size,
      () => 0,
    )
    await run('fallocate', ['-o', `${size}`, '-l', `${bytes}`, this.#ballast]).catch(() => undefined)
  }

  /** Removes the ballast file. */
  async free(): Promise<void> {
    await rm(this.#ballast, { force: true })
  }

  async remove(): Promise<void> {
    await this.#release()
  }
}
