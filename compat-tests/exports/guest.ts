/**
 * Boots Debian's kernel in QEMU, so that Linux's own clients of NBD and NFS can be tested on a machine whose
 * kernel has neither. The processor is emulated, so the guest needs no KVM.
 *
 * The guest has no disk: its programs and their libraries are in the initramfs. Each script gets a shell of
 * its own, through a forwarded TCP port.
 */
import { existsSync } from 'node:fs'
import { cp, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { createInterface } from 'node:readline'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { freePort, lastLines, launch, runOrThrow, until } from '../../test/support/harness/process.ts'
import { type Unpacked, unpack } from './debian.ts'

/** The address under which the guest reaches this machine's loopback address. */
export const HOST = '10.0.2.2'

const PACKAGES = `busybox-static kmod nbd-client nfs-common e2fsprogs sqlite3 git tar
  qemu-utils qemu-system-x86 qemu-system-common qemu-system-data seabios`.split(/\s+/)
const PROGRAMS = 'nbd-client qemu-nbd mount.nfs mke2fs e2fsck sqlite3 git tar'.split(' ')
const CRATES = { fsx: '0.3.2', pjdfstest: '0.2.2' }
const MODULES = 'virtio_pci virtio_net crc32c_generic ext4 nbd nfsv3'.split(' ')

const INIT = `#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/opt:/bin HOME=/tmp
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
for module in /modules/*; do insmod $module; done
ip link set lo up; ip link set eth0 up; ip address add 10.0.2.15/24 dev eth0
nc -ll -p 23 -e /bin/sh &
until netstat -ltn | grep -q :23; do sleep 0.1; done; echo booted; wait
`

export interface Guest {
  /** Runs a script with `set -e`, and returns its output. Rejects if the script fails. */
  run(script: string, onLine?: (line: string) => void): Promise<string>
  stop(): Promise<void>
}

/** Unpacks and builds the programs. Returns the reason if this machine cannot. */
export async function whyNoGuest(): Promise<string | undefined> {
  if (process.platform !== 'linux' || process.arch !== 'x64') return 'the guest needs Linux on x64'
  return install().then(
    () => undefined,
    error => `the guest needs Debian's apt, and cargo: ${error}`,
  )
}

async function install(): Promise<Unpacked & { crates: string[] }> {
  const image = /linux-image-\d\S+/.exec(
    await runOrThrow('apt-cache', ['depends', 'linux-image-cloud-amd64']),
  )
  const unpacked = await unpack('guest', [image![0], ...PACKAGES])
  const crates: string[] = []
  for (const [name, version] of Object.entries(CRATES)) {
    const folder = join(cacheFolder, `${name}-${version}`)
    await ensureCached(folder, partial =>
      runOrThrow('cargo', ['install', '--locked', '--root', partial, `${name}@${version}`], {
        timeoutMs: 1_800_000,
      }),
    )
    crates.push(join(folder, 'bin', name))
  }
  return { ...unpacked, crates }
}

/** Starts a guest. `addFiles` may put more files into the folder that becomes its `/`. */
export async function startGuest(addFiles?: (root: string) => Promise<unknown>): Promise<Guest> {
  const installed = await install()
  const { root, env } = installed
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-compat-guest-'))
  const [tree, initramfs, log] = [join(folder, 'tree'), join(folder, 'initramfs'), join(folder, 'console')]
  const kernel = (await readdir(join(root, 'boot'))).find(name => name.startsWith('vmlinuz-'))!
  await addPrograms(tree, installed)
  await addModules(tree, installed, kernel.slice('vmlinuz-'.length))
  await addFiles?.(tree)
  await runOrThrow('sh', ['-c', `find . | busybox cpio -o -H newc -R 0:0 > ${initramfs}`], { cwd: tree, env })
  const port = await freePort()
  const machine = `-accel tcg -m 1536 -nodefaults -display none -no-reboot -serial stdio
    -L ${root}/usr/share/qemu -L ${root}/usr/share/seabios -kernel ${root}/boot/${kernel} -initrd ${initramfs}
    -netdev user,id=net,ipv6=off,hostfwd=tcp:127.0.0.1:${port}-:23 -device virtio-net-pci,netdev=net,romfile=`
  const args = [...machine.split(/\s+/), '-append', 'console=ttyS0 quiet panic=-1 mitigations=off nokaslr']
  const QEMU_MODULE_DIR = join(root, 'usr/lib/x86_64-linux-gnu/qemu')
  const qemu = launch('qemu-system-x86_64', args, log, { env: { ...env, QEMU_MODULE_DIR } })
  const guest: Guest = {
    run: (script, onLine) => runScript(port, script, onLine),
    stop: async () => {
      qemu.kill('SIGKILL')
      await qemu.ended
      await rm(folder, { recursive: true, force: true })
    },
  }
  const hasBooted = () => !qemu.isRunning || lastLines(log).includes('booted')
  await until('the guest to boot', hasBooted, 600_000).catch(() => {})
  if (qemu.isRunning && hasBooted()) return guest
  const output = lastLines(log)
  await guest.stop()
  throw new Error(`the guest did not boot\n${output}`)
}

async function addPrograms(tree: string, { env, crates }: Unpacked & { crates: string[] }): Promise<void> {
  for (const name of ['proc', 'sys', 'dev', 'etc', 'run', 'tmp', 'mnt'])
    await mkdir(join(tree, name), { recursive: true })
  const find = async (name: string) => (await runOrThrow('sh', ['-c', `command -v ${name}`], { env })).trim()
  const copy = (from: string, to: string) => cp(from, join(tree, to, basename(from)), { dereference: true })
  const programs = [...(await Promise.all(PROGRAMS.map(find))), ...crates]
  const libraries = (await runOrThrow('ldd', programs, { env })).match(/\/\S+(?= \(0x)/g)!
  for (const path of programs) await copy(path, 'opt')
  for (const path of new Set(libraries)) await copy(path, path.startsWith('/lib64/') ? 'lib64' : 'lib')
  for (const name of ['netconfig', 'protocols', 'services']) await copy(`/etc/${name}`, 'etc')
  await copy(await find('busybox'), 'bin')
  await writeFile(join(tree, 'init'), INIT, { mode: 0o755 })
}

/** Copies the modules and those that they need. Their names begin with the order in which they are loaded. */
async function addModules(tree: string, { root, env }: Unpacked, release: string): Promise<void> {
  const base = existsSync(join(root, 'lib/modules')) ? root : join(root, 'usr')
  // The links to kmod in its package are absolute.
  const kmod = (tool: string, args: string[]) =>
    runOrThrow('bash', ['-c', `exec -a ${tool} kmod "$@"`, tool, ...args], { env, timeoutMs: 300_000 })
  if (!existsSync(join(base, 'lib/modules', release, 'modules.dep')))
    await kmod('depmod', ['--basedir', base, release])
  const args = ['--dirname', base, '--set-version', release, '--show-depends', '--all', ...MODULES]
  const paths = (await kmod('modprobe', args)).match(/(?<=^insmod )\S+/gm)!
  for (const [index, path] of [...new Set(paths)].entries())
    await cp(path, join(tree, 'modules', `${100 + index}-${basename(path)}`))
}

async function runScript(port: number, script: string, onLine?: (line: string) => void): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  socket.write(`(set -e -o pipefail\n${script}\n) < /dev/null 2>&1; echo "exit status $?"; exit\n`)
  const lines: string[] = []
  for await (const line of createInterface(socket)) {
    const [, rest, status] = /^(.*)exit status (\d+)$/.exec(line) ?? []
    lines.push(rest ?? line)
    if (status === undefined) {
      onLine?.(line)
      continue
    }
    socket.destroy()
    if (status === '0') return lines.join('\n').trim()
    break
  }
  throw new Error(`this script failed in the guest:\n${script}\n\n${lines.slice(-60).join('\n')}`)
}
