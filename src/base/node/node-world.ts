/** Creates the `World` of a real process: its clock, disk, network and so on. */
import type { World } from '../world.ts'
import { findPinnedBuild } from './build/pinned-build.ts'
import { NodeHttpServer } from './http/node-http-server.ts'
import { NodeClock } from './node-clock.ts'
import { NodeDisk } from './node-disk.ts'
import { NodeHostProcess } from './node-host-process.ts'
import { NodeNetwork } from './node-network.ts'
import { NodeRandom } from './node-random.ts'
import { processSecrets } from './process-secrets.ts'
import { readAsset, readDocument } from './read-document.ts'
import { openBucket } from './s3/open-bucket.ts'
import { NodeThread } from './threads/node-thread.ts'

/** `ownsProcess` promises that no test or application shares the process. */
export function nodeWorld({ ownsProcess = false } = {}): World {
  return {
    clock: new NodeClock(),
    random: new NodeRandom(),
    disk: new NodeDisk(),
    network: new NodeNetwork(),
    http: new NodeHttpServer({ ownsProcess }),
    readDocument,
    readAsset,
    findInstallationChange: findPinnedBuild()?.findChange,
    host: new NodeHostProcess(),
    secrets: processSecrets,
    openThread: () => new NodeThread(),
    openBucket,
    openDns: async (options, clock) => new (await import('./node-dns.ts')).NodeDns(options, clock),
  }
}
