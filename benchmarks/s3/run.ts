/** `npm run bench -- s3`: compares the object store with MinIO, SeaweedFS, Garage and moto. */
import { runGroup } from '../blobs/command.ts'
import { Bench } from './bench.ts'
import { failover, memory, overwrite } from './own-rows.ts'
import { get, large, list, put, start, three } from './peer-rows.ts'
import { buildGenerator, peers } from './servers.ts'

await runGroup<Bench>({
  name: 's3',
  rows: { put, get, large, list, three, failover, start, memory, overwrite },
  peers: Object.keys(peers),
  diskBytes: 25e9,
  needs: `It also needs Go and Python. moto comes from PyPI.
The other peers come from the PATH, or from conda-forge through micromamba.`,
  build: buildGenerator,
  open: options => new Bench(options),
})
