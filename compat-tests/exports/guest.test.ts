/**
 * Uses volumes and file systems with Linux's own clients, in an emulated guest, while leaders are killed.
 * Runs only with `--long`. The lines that begin with `guest:` say how much was done.
 */
import { cp, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { NodeNetwork } from '../../src/base/node/node-network.ts'
import { NfsClient } from '../../test/support/clients/nfs-client.ts'
import { runOrThrow, sleep, until } from '../../test/support/harness/process.ts'
import { root as repository } from '../../test/support/harness/source-files.ts'
import { another, Exporters } from './exporters.ts'
import { startGanesha } from './ganesha.ts'
import { type Guest, HOST, startGuest, whyNoGuest } from './guest.ts'

const PATIENCE_MS = 3_600_000
const KILLS = 5
const FILES = 20_000
const FSX_OPERATIONS = 10_000

const missing = await whyNoGuest()
if (missing) process.stderr.write(`SKIPPED: ${missing}\n`)

let brokers: Exporters
let guest: Guest

const report = (text: string) => process.stderr.write(`guest: ${text}\n`)

beforeAll(async () => {
  if (missing) return
  brokers = await Exporters.start()
  guest = await startGuest(async root => {
    // The commands that the brokers print have the name `localhost`.
    await writeFile(join(root, 'etc/hosts'), `${HOST} localhost\n`)
    await writeFile(
      join(root, 'etc/passwd'),
      'root:x:0:0::/:\nnobody:x:65534:65534::/:\ntests:x:900:900::/:\n',
    )
    await writeFile(join(root, 'etc/group'), 'root:x:0:\nnobody:x:65534:\ntests:x:900:\n')
    await mkdir(join(root, 'var/lock'), { recursive: true })
    await cp(join(import.meta.dirname, 'settings'), join(root, 'etc'), { recursive: true })
    await runOrThrow('git', [
      'clone',
      '--bare',
      '--depth=1',
      `file://${repository}`,
      join(root, 'source.git'),
    ])
  })
}, PATIENCE_MS)

afterAll(async () => {
  await guest?.stop()
  await brokers?.cluster.remove()
})

describe.skipIf(missing)('a volume under Linux', { timeout: PATIENCE_MS }, () => {
  /** Attaches a device with the command that `volume describe` prints. */
  async function attach(volume: string, nodeId: number, device: string, holder = 'a'): Promise<void> {
    const { command } = JSON.parse(await brokers.command(`volume describe ${volume} --json`, nodeId))
    await guest.run(`hostname ${holder}; ${command.replace('/dev/nbd0', device)}`)
  }

  /** Commits to SQLite on ext4 while leaders are killed. Returns the last commit that was acknowledged. */
  async function commitDuringKills(volume: string, device: string, spared?: number): Promise<number> {
    await guest.run(`dmesg -c; rm -f /tmp/stop; /opt/mke2fs -q -t ext4 ${device}
      mkdir /${volume}; mount ${device} /${volume}
      sqlite3 /${volume}/db 'CREATE TABLE t (n INTEGER PRIMARY KEY, body BLOB, hash BLOB)'`)
    let acknowledged = 0
    const commit = `INSERT INTO t SELECT NULL, b, sha3(b) FROM body; SELECT last_insert_rowid();`
    const writing = guest.run(
      `while [ ! -e /tmp/stop ]; do
        { echo 'PRAGMA synchronous=FULL; CREATE TEMP TABLE body (b); INSERT INTO body VALUES (randomblob(6000));'
          for i in $(seq 20); do echo '${commit}'; done; } | sqlite3 -bail /${volume}/db
      done`,
      line => (acknowledged = Number(line) || acknowledged),
    )
    const commitMore = (from = acknowledged) =>
      Promise.race([writing, until('more commits', () => acknowledged >= from + 40, 300_000)])
    for (let kills = 0; kills < KILLS; kills++) {
      await commitMore()
      await brokers.killLeader(`__volume.${volume}`, spared)
    }
    await commitMore()
    // Linux begins to doubt a request after 30 s.
    await brokers.loseMajority(spared ?? 1, 40_000)
    await commitMore()
    await guest.run('touch /tmp/stop')
    await writing
    await guest.run(`umount /${volume}; nbd-client -d ${device}`)
    report(`${volume}: ${acknowledged} commits, ${KILLS} kills`)
    return acknowledged
  }

  /** Reads the volume through a new device, so that no cache of the guest can hide a loss. */
  async function expectWhole(volume: string, device: string, commits: number): Promise<void> {
    expect(await guest.run('dmesg')).not.toMatch(/I\/O error|EXT4-fs (error|warning)/)
    await attach(volume, await brokers.leaderOf(`__volume.${volume}`), device)
    const found = await guest.run(`e2fsck -fn ${device} > /tmp/e2fsck 2>&1 || cat /tmp/e2fsck
      mount -o ro ${device} /${volume}
      sqlite3 /${volume}/db 'PRAGMA integrity_check; SELECT count(*), max(n) FROM t WHERE hash = sha3(body)'
      umount /${volume}; nbd-client -d ${device}`)
    expect(found).toBe(`ok\n${commits}|${commits}`)
  }

  test('keeps ext4 and every commit of SQLite while leaders are killed', async () => {
    await brokers.command('volume create db --size 256M')
    const own = another(await brokers.leaderOf('__volume.db'))
    await attach('db', own, '/dev/nbd0')
    await expectWhole('db', '/dev/nbd1', await commitDuringKills('db', '/dev/nbd0', own))
  })

  test("keeps them while the client's own broker is killed, if qemu-nbd connects again", async () => {
    await brokers.command('volume create moving --size 256M')
    const proxy = await brokers.startProxy('nbd', '__volume.moving')
    onTestFinished(proxy.close)
    await guest.run(`qemu-nbd --connect /dev/nbd2 --discard unmap --image-opts \\
      driver=nbd,host=${HOST},port=${proxy.port},export=moving/a,reconnect-delay=3600`)
    await expectWhole('moving', '/dev/nbd3', await commitDuringKills('moving', '/dev/nbd2'))
  })

  test('is lost with its broker under nbd-client, whatever its options, as the guide warns', async () => {
    await brokers.command('volume create lost --size 1M')
    const options = ['', '-timeout 60', '-nonetlink', '-nonetlink -timeout 60']
    const forEach = (script: (device: string, option: string) => string) =>
      guest.run(options.map((option, index) => script(`/dev/nbd${10 + index}`, option)).join('\n'))
    const read = (device: string) => `dd if=${device} of=/dev/null count=1 iflag=direct 2>&1 || true`
    const { nbd } = brokers.portsOf(1)
    await forEach((device, option) => `nbd-client -N lost -persist ${option} ${HOST} ${nbd} ${device}`)
    expect((await forEach(read)).match(/1\+0 records in/g)).toHaveLength(options.length)
    await brokers.cluster.node(1).kill()
    await brokers.cluster.node(1).start()
    await sleep(5_000)
    expect(await forEach(read)).not.toContain('1+0 records in')
  })

  test('frees space with fstrim, and is read-only for a second holder', async () => {
    await brokers.command('volume create thin --size 256M')
    const usedMiB = async () =>
      JSON.parse(await brokers.command('volume describe thin --json')).liveBytes / 2 ** 20
    await attach('thin', 1, '/dev/nbd4')
    await guest.run(`/opt/mke2fs -q -t ext4 /dev/nbd4; mkdir /thin; mount /dev/nbd4 /thin
      yes | head -c 33554432 > /thin/file || true; sync`)
    const full = await usedMiB()
    await guest.run('rm /thin/file; sync; fstrim /thin')
    const trimmed = await usedMiB()
    report(`fstrim: from ${full.toFixed(1)} to ${trimmed.toFixed(1)} MiB`)
    expect(full - trimmed).toBeGreaterThan(31)

    await attach('thin', 2, '/dev/nbd5', 'b')
    expect(await guest.run('cat /sys/block/nbd4/ro /sys/block/nbd5/ro')).toBe('0\n1')
    await guest.run('nbd-client -d /dev/nbd5; umount /thin; nbd-client -d /dev/nbd4')
  })
})

describe.skipIf(missing)('a file system under Linux', { timeout: PATIENCE_MS }, () => {
  beforeAll(async () => {
    for (const name of ['shared', 'patient', 'posix', 'fsx', 'trees', 'many'])
      await brokers.command(`files create ${name} --allow 127.0.0.1:root --allow ::1:root`)
  })

  /** Mounts a file system at /mnt with the command that `files mount-command` prints. */
  async function mount(name: string, edit = (command: string) => command): Promise<void> {
    await guest.run(edit(await brokers.command(`files mount-command ${name}`)))
    onTestFinished(async () => void (await guest.run('umount -l /mnt')))
  }

  /** Runs a script in /mnt. Meanwhile the leader, which is also the client's broker, is killed. */
  async function runDuringKills(name: string, script: string): Promise<string> {
    const proxy = await brokers.startProxy('nfs', `__files.${name}`)
    onTestFinished(proxy.close)
    await mount(name, command => command.replaceAll(/port=\d+/g, `port=${proxy.port}`))
    const running = guest.run(`cd /mnt; ${script}`)
    const hasEnded = (ms: number) => Promise.race([running.then(() => true), sleep(ms)])
    let kills = 0
    for (; !(await hasEnded(5_000 * (kills + 1))); kills++) await brokers.killLeader(`__files.${name}`)
    const output = await running
    report(`${name}: ${kills} kills; ${output.replaceAll('\n', '; ')}`)
    expect(kills).toBeGreaterThan(0)
    return output
  }

  const FORGET = 'sync; echo 3 > /proc/sys/vm/drop_caches'

  test('shows the closed files of one mount to a mount through another broker', async () => {
    await mount('shared')
    const second = await brokers.command('files mount-command shared', 2)
    await guest.run(
      `mkdir /second; ${second.replace('-o ', '-o nosharecache,').replace(/\/mnt$/, '/second')}`,
    )
    await guest.run(`for i in $(seq 100 150); do
        echo $i > /mnt/there; [ $(cat /second/there) = $i ]
        echo $i >> /second/back; [ $(tail -n 1 /mnt/back) = $i ]
      done; umount /second`)
  })

  test('waits for a majority, also after the broker has closed the connection', async () => {
    await mount('patient')
    await guest.run('echo before > /mnt/file')
    const outage = brokers.loseMajority(1, 75_000)
    await sleep(2_000)
    const script =
      'mkdir /mnt/folder; echo after >> /mnt/file; mv /mnt/file /mnt/folder; cat /mnt/folder/file'
    expect(await Promise.all([guest.run(script), outage])).toEqual(['before\nafter', undefined])
  })

  test('passes each test of pjdfstest that NFS-Ganesha passes', async () => {
    const failuresIn = async (folder: string, server: string) => {
      const output = await guest.run(`pjdfstest -c /etc/pjdfstest.toml -p ${folder} -s /tmp || true`)
      const failures = output.match(/^\S+ +FAILED(\n\s.*)*/gm) ?? []
      const skipped = output.match(/^\S+(?= +skipped$)/gm)
      report(
        [
          `pjdfstest on ${server}: ${/^Summary.*/m.exec(output)![0]}`,
          `skipped: ${skipped}`,
          ...failures,
        ].join('\n'),
      )
      return failures.map(text => text.split(' ')[0])
    }
    await mount('posix')
    const ours = await failuresIn('/mnt', 'Loggerhead')
    const { path, nfsPort, mountPort, stop } = await startGanesha()
    onTestFinished(stop)
    await guest.run(`mkdir /peer
      mount.nfs ${HOST}:${path} /peer -o vers=3,tcp,port=${nfsPort},mountport=${mountPort},nolock`)
    const theirs = await failuresIn('/peer', 'NFS-Ganesha')
    await guest.run('umount /peer')
    expect(ours.filter(name => !theirs.includes(name))).toEqual([])
  })

  test('passes fsx while leaders are killed', async () => {
    const output = await runDuringKills('fsx', `fsx -f /etc/fsx.toml -N ${FSX_OPERATIONS} -S 1 -P /tmp file`)
    expect(output).toContain('A-OK')
  })

  test('keeps a clone of git and the files of tar while leaders are killed', async () => {
    await runDuringKills(
      'trees',
      `git clone -q --upload-pack 'git upload-pack' --template '' /source.git clone; ${FORGET}
      git -C clone fsck --full --strict; git -C clone status --porcelain > /tmp/changes; [ ! -s /tmp/changes ]
      ln clone/README.md clone/docs/hard; ln -s ../README.md clone/docs/soft; mkfifo clone/docs/fifo
      /opt/tar -cf /tmp/docs.tar --format=posix -C clone README.md docs; mkdir copy; /opt/tar -xf /tmp/docs.tar -C copy
      ${FORGET}; /opt/tar --compare -f /tmp/docs.tar -C copy
      echo $(git -C clone ls-files | wc -l) files of git, $(/opt/tar -tf /tmp/docs.tar | wc -l) of tar`,
    )
  })

  test(`lists and removes ${FILES} files of one directory while leaders are killed`, async () => {
    // Linux creates the files of a directory one at a time, which would take twice as long as the rest.
    const nfs = await NfsClient.connect(new NodeNetwork(), {
      host: '127.0.0.1',
      port: brokers.portsOf(1).nfs,
    })
    const { handle } = await nfs.call('MKDIR', {
      handle: await nfs.mount('/many'),
      name: 'many',
      changes: {},
    })
    for (let first = 0; first < FILES; first += 100)
      await Promise.all(
        Array.from({ length: 100 }, (_, index) => nfs.create(handle!, `file-${first + index}`)),
      )
    nfs.close()
    const output = await runDuringKills('many', `ls many | sort -u | wc -l; rm -r many; ${FORGET}; ls -A`)
    expect(output).toBe(String(FILES))
    expect(JSON.parse(await brokers.command('files describe many --json'))).toMatchObject({ inodes: 1 })
  })
})
