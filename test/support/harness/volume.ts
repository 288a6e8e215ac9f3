/**
 * Provides an ext4 file system on a loop device, whose power can be cut. Requires root and loop devices.
 *
 * The power cut is simulated with the shutdown ioctl of ext4. It discards everything that was not synced,
 * including the unsynced part of the file system's own journal. Mounting the file system again restores the
 * power.
 */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run, runOrThrow, until } from './process.ts'

/**
 * Calls EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH for each mount point. All of them are opened
 * first, so that no time passes between the calls. The program is written in Perl, because Node cannot call
 * an ioctl.
 */
const shutdownProgram = `
  my @files = map { open(my $file, "<", $_) or die "open: $!"; $file } @ARGV;
  my $how = pack("L", 2);
  for (@files) { ioctl($_, 0x8004587D, $how) or die "ioctl: $!" }`

export class Volume {
  readonly mountPoint: string
  readonly #folder: string
  readonly #image: string
  readonly #isStoreMounted: boolean
  #isMounted = false

  private constructor(folder: string, isStoreMounted: boolean) {
    this.#folder = folder
    this.#isStoreMounted = isStoreMounted
    this.#image = join(folder, 'store', 'image')
    this.mountPoint = join(folder, 'mount')
  }

  /**
   * Returns the reason why volumes do not work on this machine, or undefined if they do. To find out, creates
   * a volume and cuts its power. Permissions, missing kernel modules or a container can prevent this.
   */
  static async obstacle(): Promise<string | undefined> {
    try {
      const volume = await Volume.create(32)
      try {
        await volume.cutPower()
        await volume.restorePower()
      } finally {
        await volume.remove()
      }
      return undefined
    } catch (error) {
      return error instanceof Error ? error.message.split('\n').slice(0, 2).join(' ') : String(error)
    }
  }

  /**
   * Creates a volume. If `storeMegabytes` is defined, the image of the volume is on a tmpfs of that size.
   * This tmpfs becomes full before the volume's file system does.
   */
  static async create(megabytes: number, storeMegabytes?: number): Promise<Volume> {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-volume-'))
    const volume = new Volume(folder, storeMegabytes !== undefined)
    await mkdir(join(folder, 'store'))
    await mkdir(volume.mountPoint)
    try {
      if (storeMegabytes !== undefined)
        await runOrThrow('mount', [
          '-t',
          'tmpfs',
          '-o',
          `size=${storeMegabytes}m`,
          'tmpfs',
          join(folder, 'store'),
        ])
      await runOrThrow('truncate', ['-s', `${megabytes}M`, volume.#image])
      await runOrThrow('mkfs.ext4', ['-q', '-F', '-E', 'nodiscard', volume.#image])
      await volume.#mount()
      return volume
    } catch (error) {
      await volume.remove()
      throw error
    }
  }

  async #mount(): Promise<void> {
    await runOrThrow('mount', ['-o', 'loop', this.#image, this.mountPoint])
    this.#isMounted = true
  }

  /** Throws if a power cut has failed half way. The mount point then belongs to the machine's own disk. */
  requireMounted(): void {
    if (!this.#isMounted) throw new Error(`${this.mountPoint} is not mounted`)
  }

  /** Cuts the power. Everything that was not synced is lost, and later writes fail with I/O errors. */
  async cutPower(): Promise<void> {
    await Volume.cutPowerOf([this])
  }

  /** Cuts the power of several volumes at the same moment. */
  static async cutPowerOf(volumes: readonly Volume[]): Promise<void> {
    for (const volume of volumes) volume.requireMounted()
    await runOrThrow('perl', ['-e', shutdownProgram, ...volumes.map(({ mountPoint }) => mountPoint)])
  }

  /** Mounts the volume again after a power cut. No process may have a file open on the volume. */
  async restorePower(): Promise<void> {
    await this.#unmount()
    await this.#mount()
  }

  /**
   * Enlarges the tmpfs that contains the volume's image file and has become full. Then repairs the volume's
   * file system, as an operator would, and mounts it again.
   */
  async makeRoom(storeMegabytes: number): Promise<void> {
    await runOrThrow('mount', ['-o', `remount,size=${storeMegabytes}m`, join(this.#folder, 'store')])
    await this.#unmount()
    // e2fsck returns exit code 1 if it has corrected errors.
    const { code, stdout, stderr } = await run('e2fsck', ['-f', '-y', this.#image])
    if (code > 1) throw new Error(`e2fsck: exit ${code}\n${stdout}${stderr}`)
    await this.#mount()
  }

  /**
   * Removes the last part of the disk, so that reads from this part fail. `share` is the size of the part as
   * a fraction of the disk. Nothing may be written until `findEnd` has restored the part.
   */
  async loseEnd(share: number): Promise<void> {
    await runOrThrow('cp', ['--sparse=always', this.#image, this.#copy])
    const { size } = await stat(this.#image)
    const left = Math.floor((size * (1 - share)) / 4_096) * 4_096
    await runOrThrow('truncate', ['-s', `${left}`, this.#image])
  }

  /** Restores the part of the disk that `loseEnd` has removed. */
  async findEnd(): Promise<void> {
    const [{ size }, { size: left }] = [await stat(this.#copy), await stat(this.#image)]
    const blocks = [
      `if=${this.#copy}`,
      `of=${this.#image}`,
      'bs=4096',
      `skip=${left / 4_096}`,
      `seek=${left / 4_096}`,
    ]
    await runOrThrow('dd', [...blocks, 'conv=notrunc', 'status=none'])
    await runOrThrow('truncate', ['-s', `${size}`, this.#image])
  }

  get #copy(): string {
    return `${this.#image}.copy`
  }

  /** Syncs the whole volume. */
  async sync(): Promise<void> {
    await runOrThrow('sync', ['-f', this.mountPoint])
  }

  async #unmount(): Promise<void> {
    // Repeats `umount` until it succeeds, because a killed process may keep its files open for a moment.
    await until(
      'the volume to be free',
      async () => (await run('umount', [this.mountPoint])).code === 0,
      10_000,
      100,
    )
    this.#isMounted = false
    // The kernel releases the loop device when nothing uses the old file system any more. If the volume were
    // mounted earlier, the kernel would reuse the old file system, which the power cut has shut down.
    const isFree = async () => (await runOrThrow('losetup', ['-j', this.#image])).trim() === ''
    await until('the loop device to be free', isFree, 10_000, 50)
  }

  async remove(): Promise<void> {
    if (this.#isMounted) await this.#unmount()
    if (this.#isStoreMounted && existsSync(join(this.#folder, 'store')))
      await run('umount', [join(this.#folder, 'store')])
    await rm(this.#folder, { recursive: true, force: true })
  }
}
