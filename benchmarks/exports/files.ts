/**
 * `npm run bench -- files`: compares file systems with NFS-Ganesha on a local folder, through libnfs.
 *
 * Invariant: a goal applies only to a peer that promises the same. Loggerhead syncs each call before it
 * answers. Ganesha syncs data for a COMMIT, but names only in a folder with the attribute "dirsync".
 */

import { globSync } from 'node:fs'
import { join } from 'node:path'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { Bench } from '../blobs/bench.ts'
import { runGroup } from '../blobs/command.ts'
import { figure } from '../figure-text.ts'
import { atLeast } from '../rounds.ts'
import { compareCopies, measure, PATIENCE, printSpeed, requireFile } from './clients.ts'
import { type FileServer, loggerhead, peers, skip } from './file-servers.ts'

type FileBench = Bench<FileServer, keyof typeof peers>

/** Compiles nfs-load.c, and returns a function that runs it. */
async function buildClient({ options }: FileBench) {
  const root = await requireFile('/usr/include/nfsc/libnfs.h', 'libnfs-dev')
  const library = root ? [`-I${root}/usr/include`, ...globSync(`${root}/**/libnfs.a`)] : ['-lnfs']
  const [source, program] = [join(import.meta.dirname, 'nfs-load.c'), join(options.folder, 'nfs-load')]
  await runOrThrow('which', ['cc']).catch(skip('install a C compiler'))
  await runOrThrow('cc', ['-std=gnu23', '-O2', '-pthread', '-o', program, source, ...library])
  return (server: FileServer, mode: string, amount: number) =>
    measure(server, async () => ({
      amount,
      seconds: Number(await runOrThrow(program, [mode, server.url(), `${amount}`], PATIENCE)),
    }))
}

async function small(bench: FileBench): Promise<void> {
  const [client, files] = [await buildClient(bench), bench.scaled(10_000)]
  const servers = await bench.start(['ganesha-synced', 'ganesha'])
  await bench.inTurn(servers.keys(), side => client(servers.get(side)!, 'small', Math.ceil(files / 4)), 1)
  const samples = await bench.inTurn(servers.keys(), side => client(servers.get(side)!, 'small', files))
  const what = `create, write, sync and remove ${figure(files)} files of 4 KiB × 16`
  printSpeed(bench, what, 'files', samples, { 'ganesha-synced': atLeast(1) })
}

async function copy(bench: FileBench): Promise<void> {
  await requireFile('/usr/bin/nfs-cp', 'libnfs-utils')
  let copies = 0
  await compareCopies(bench, await bench.start(['ganesha']), bench.scaled(1_000), {
    name: 'nfs-cp',
    place: server => server.url(`/copy-${++copies}`),
    put: (file, url) => runOrThrow('nfs-cp', [file, url], PATIENCE),
    // nfs-cp writes only to a new file, and the row must not measure the client's disk.
    get: url => runOrThrow('sh', ['-c', 'nfs-cat "$0" > /dev/null', url], PATIENCE),
    print: 'nfs-cat "$0"',
  })
}

async function list(bench: FileBench): Promise<void> {
  const [client, names] = [await buildClient(bench), bench.scaled(100_000)]
  const servers = await bench.start(['ganesha'])
  await bench.inTurn(servers.keys(), side => client(servers.get(side)!, 'fill', names), 1)
  const samples = await bench.warmInTurn(servers, server => client(server, 'list', names))
  printSpeed(bench, `READDIRPLUS of ${figure(names)} names`, 'names', samples, atLeast(1))
}

await runGroup<FileBench>({
  name: 'files',
  rows: { small, copy, list },
  peers: Object.keys(peers),
  diskBytes: 10e9,
  scale: 0.25,
  needs: 'It also needs Go, a C compiler and root. libnfs and Ganesha come from Debian through apt.',
  open: options => new Bench(options, { loggerhead, peers, serve: async server => server.launch() }),
})
