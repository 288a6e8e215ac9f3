/**
 * Runs the benchmark that the first argument names:
 *
 * - `npm run bench` compares one broker, and three, with Apache Kafka.
 * - `npm run bench -- engines` compares the storage engines with LevelDB and LMDB.
 * - `npm run bench -- offsets` compares the engines that can store committed offsets.
 * - `npm run bench -- fill` measures how fast new replicas are filled.
 * - `npm run bench -- kv` compares the key-value store with etcd.
 * - `npm run bench -- registry` compares the schema registry with another one.
 * - `npm run bench -- events` compares the event bus with a REST proxy, and with programs on Apache Kafka.
 * - `npm run bench -- tiered` measures tiered storage, beside Apache Kafka and rclone.
 * - `npm run bench -- s3` compares the object store with MinIO, SeaweedFS, Garage and moto.
 * - `npm run bench -- volumes` compares volumes with nbdkit.
 * - `npm run bench -- files` compares file systems with NFS-Ganesha.
 * - `npm run bench -- console` measures the console against its budgets.
 * - `npm run bench -- isolation` measures a Kafka producer beside each service.
 * - `npm run bench -- scale` measures large clusters.
 * - `npm run bench -- gossip` measures how fast gossip spreads.
 * - `npm run bench -- commits` compares the checkout with an older commit.
 */
try {
  if (process.argv[2] === 'engines') await import('./engines/run.ts')
  else if (process.argv[2] === 'offsets') await import('./offsets/run.ts')
  else if (process.argv[2] === 'fill') await import('./fill.ts')
  else if (process.argv[2] === 'kv') await import('./kv/run.ts')
  else if (process.argv[2] === 'registry') await import('./registry/run.ts')
  else if (process.argv[2] === 'events') await import('./events/run.ts')
  else if (process.argv[2] === 'tiered') await import('./tiered/run.ts')
  else if (process.argv[2] === 's3') await import('./s3/run.ts')
  else if (process.argv[2] === 'volumes') await import('./exports/volumes.ts')
  else if (process.argv[2] === 'files') await import('./exports/files.ts')
  else if (process.argv[2] === 'console') await import('./console/run.ts')
  else if (process.argv[2] === 'isolation') await import('./isolation/run.ts')
  else if (process.argv[2] === 'gossip') await import('./gossip.ts')
  else if (process.argv[2] === 'scale') await import('./scale/run.ts')
  else if (process.argv[2] === 'commits') await import('./commits.ts')
  else await import('./kafka/run.ts')
} catch (error) {
  const { code, message } = error as NodeJS.ErrnoException
  if (!code?.startsWith('ERR_PARSE_ARGS')) throw error
  console.error(message)
  process.exit(2)
}
