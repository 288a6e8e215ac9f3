/** Has the scenarios of programs that keep files in S3: the command `aws`, rclone, restic and DuckDB. */
import { randomBytes } from 'node:crypto'
import { globSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { S3 } from '@aws-sdk/client-s3'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import { runOrThrow, run as tryRun } from '../../test/support/harness/process.ts'
import { pythonMissing } from '../support/python.ts'
import { python } from './libraries.ts'
import type { Client, Scene } from './s3-suite.ts'

const condaMissing = await tryRun('micromamba', ['--version']).then(
  () => undefined,
  () => 'micromamba is missing',
)

/** Returns the folder with exactly these packages of conda-forge, whichever versions are on the PATH. */
async function conda(...packages: string[]): Promise<string> {
  const folder = join(cacheFolder, packages.join('-').replaceAll('=', '-'))
  const create = ['create', '-y', '-q', '-c', 'conda-forge', ...packages, '-p']
  await ensureCached(folder, path => runOrThrow('micromamba', [...create, path], { timeoutMs: 600_000 }))
  return folder
}

/** Fills the folder `in`. Its large file needs a multipart upload. */
async function writeFiles({ folder }: Scene): Promise<void> {
  const files = { 'a b+c': 'a', 'dir/ü&%41': 'bb', 'dir/sub/empty': '', large: randomBytes(11 << 20) }
  for (const [name, bytes] of Object.entries(files)) {
    await mkdir(dirname(join(folder, 'in', name)), { recursive: true })
    await writeFile(join(folder, 'in', name), bytes)
  }
}

async function changeFiles({ folder }: Scene): Promise<void> {
  await rm(join(folder, 'in/a b+c'))
  await writeFile(join(folder, 'in/new'), 'new')
}

const filesAfterChange = ['dir/sub/empty', 'dir/ü&%41', 'large', 'new']

export const awsCommand: Client = {
  name: 'aws s3',
  missing: pythonMissing,
  outcome: { secondSync: ['delete:', 'upload:'], listed: filesAfterChange, differences: '' },
  async play(fixture) {
    const [command, url] = [await python('awscli-requirements.txt'), `s3://${fixture.bucket}`]
    const aws = async (...args: string[]) =>
      (await fixture.run([...command, '-m', 'awscli', 's3', ...args])).split('\n')
    await writeFiles(fixture)
    await aws('mb', url)
    await aws('sync', 'in', `${url}/first`)
    await changeFiles(fixture)
    const changes = await aws('sync', '--delete', '--size-only', '--no-progress', 'in', `${url}/first`)
    await aws('cp', '--recursive', `${url}/first`, `${url}/second`)
    await aws('rm', '--recursive', `${url}/first`)
    const listed = (await aws('ls', '--recursive', url)).map(line => line.split(' second/')[1])
    await aws('sync', `${url}/second`, 'out')
    const differences = await fixture.run(['diff', '-r', 'in', 'out'])
    await aws('rb', '--force', url)
    return { secondSync: changes.map(line => line.split(' ')[0]).sort(), listed, differences }
  },
}

export const rclone: Client = {
  name: 'rclone',
  missing: condaMissing,
  outcome: { checked: filesAfterChange.map(name => `= ${name}`), differences: '' },
  async play(fixture) {
    const [program, remote] = [join(await conda('rclone=1.73.3'), 'bin/rclone'), `:s3:${fixture.bucket}`]
    const flags = ['--s3-provider=Other', '--s3-env-auth', `--s3-endpoint=${fixture.endpoint}`]
    // Without retries, rclone hides no error of the server.
    flags.push('--s3-upload-cutoff=5M', '--s3-copy-cutoff=5M', '--retries=1', '--low-level-retries=1')
    const run = (...args: string[]) => fixture.run([program, ...flags, ...args])
    await writeFiles(fixture)
    await run('sync', 'in', `${remote}/first`)
    await changeFiles(fixture)
    await run('sync', 'in', `${remote}/first`)
    await run('move', `${remote}/first`, `${remote}/second`)
    const checked = (await run('check', '--combined=-', 'in', `${remote}/second`)).split('\n').sort()
    await run('copy', `${remote}/second`, 'out')
    await run('purge', remote)
    return { checked, differences: await fixture.run(['diff', '-r', 'in', 'out']) }
  },
}

export const restic: Client = {
  name: 'restic',
  missing: condaMissing,
  outcome: { snapshots: 1, check: 'no errors were found', differences: '' },
  async play(fixture) {
    const program = join(await conda('restic=0.18.1'), 'bin/restic')
    const env = { RESTIC_REPOSITORY: `s3:${fixture.endpoint}/${fixture.bucket}`, RESTIC_PASSWORD: 'password' }
    const run = (...args: string[]) => fixture.run([program, '--no-cache', ...args], env)
    await writeFiles(fixture)
    await run('init')
    await run('backup', 'in')
    await changeFiles(fixture)
    await run('backup', 'in')
    await run('forget', '--keep-last=1', '--prune', '--max-unused=0')
    await run('restore', 'latest', '--target=out')
    return {
      snapshots: JSON.parse(await run('snapshots', '--json')).length,
      check: (await run('check', '--read-data')).split('\n').at(-1),
      differences: await fixture.run(['diff', '-r', 'in', 'out/in']),
    }
  },
}

export const duckDb: Client = {
  name: 'DuckDB',
  missing: condaMissing,
  outcome: { rows: ['true', '1000000,499999500000,4', '250000', 'c4ca4238a0b923820dcc509a6f75849b', '4'] },
  async play({ endpoint, credentials, bucket, run }) {
    const folder = await conda('duckdb-cli=1.5.1', 'duckdb-extension-httpfs=1.5.1')
    const [httpfs] = globSync(join(folder, 'duckdb/extensions/*/*/httpfs.duckdb_extension'))
    await new S3({ endpoint, region: 'us-east-1', credentials: { ...credentials } }).createBucket({
      Bucket: bucket,
    })
    const sql = `
      LOAD '${httpfs}';
      CREATE SECRET (TYPE s3, ENDPOINT '${new URL(endpoint).host}', URL_STYLE 'path', USE_SSL false,
        KEY_ID '${credentials.accessKeyId}', SECRET '${credentials.secretAccessKey}');
      CREATE TABLE numbers AS SELECT range AS n, range % 4 AS part, md5(range::text) AS hash FROM range(1000000);
      COPY numbers TO 's3://${bucket}/parts' (FORMAT parquet, PARTITION_BY part);
      SET s3_uploader_max_filesize = '50GB'; -- Makes the parts 5 MB large.
      COPY numbers TO 's3://${bucket}/all.parquet';
      SELECT count(*), sum(n), count(DISTINCT part) FROM 's3://${bucket}/parts/*/*.parquet';
      SELECT count(*) FROM 's3://${bucket}/**/data_*.parquet' WHERE part = 2;
      SELECT hash FROM 's3://${bucket}/all.parquet' WHERE n = 1;
      SELECT count(*) FROM glob('s3://${bucket}/parts/**');`
    const duckdb = [join(folder, 'bin/duckdb'), '-unsigned', '-csv', '-noheader', '-c', sql]
    return { rows: (await run(duckdb)).split('\n') }
  },
}
