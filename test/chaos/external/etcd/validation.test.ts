/**
 * Gives etcd's validation a correct history and doctored ones, to show that the translation of our log and
 * the reading of the verdict let each of its checks fail.
 */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { encodeCommand } from '../../../../src/kv/machine/command.ts'
import { goMissing } from '../../../support/harness/go.ts'
import { temporaryFolder } from '../../../support/harness/temporary-folder.ts'
import { toRaftRequest } from './persisted-requests.ts'
import { validateHistory } from './validation.ts'

/** The values that are written to the key `k`, at the revisions 2, 3 and 4. */
const values = ['a', 'b', 'c']
const valueAt = (revision: number) => ({ Value: values[revision - 2] })

/** A request and its response, in the format of etcd's reports. */
const put = (revision: number) => ({
  Input: {
    Type: 'txn',
    Txn: { OperationsOnSuccess: [{ Type: 'put-operation', Put: { Key: 'k', Value: valueAt(revision) } }] },
  },
  Output: { Revision: revision, Txn: { Results: [{}] } },
})
function get({ asked, current, found }: { asked: number; current: number; found: number }) {
  const KVs = found > 1 ? [{ Key: 'k', Value: valueAt(found), ModRevision: found, Version: found - 1 }] : []
  return {
    Input: { Type: 'range', Range: { Start: 'k', Revision: asked } },
    Output: { Revision: current, Range: { KVs, Count: KVs.length } },
  }
}

/** Returns the violations if the clients have seen these revisions after the three writes. */
async function validate({ latest = 4, atRevision3 = 3, watched = [2, 3, 4] }): Promise<string[]> {
  const operations = [
    get({ asked: 0, current: 1, found: 1 }),
    ...[2, 3, 4].map(put),
    get({ asked: 0, current: 4, found: latest }),
    get({ asked: 3, current: 4, found: atRevision3 }),
  ].map((operation, at) => ({ ...operation, Call: 2 * at + 1, Return: 2 * at + 2 }))
  const Responses = watched.map(Revision => ({
    Events: [
      { Type: 'put-operation', Key: 'k', Value: valueAt(Revision), Revision, IsCreate: Revision === 2 },
    ],
  }))
  const commands = values.map(value =>
    encodeCommand({ txn: { success: [{ put: { key: Buffer.from('k'), value: Buffer.from(value) } }] } }),
  )
  const files = {
    'traffic.json': [{}],
    'client-1/operations.json': operations,
    'client-1/watch.json': [{ Request: { Key: 'k', Revision: 2 }, Responses }],
    'node-1.requests': [commands.map(command => toRaftRequest(command).toString('base64'))],
  }
  const { folder, remove } = await temporaryFolder()
  onTestFinished(remove)
  await mkdir(join(folder, 'client-1'))
  for (const [name, objects] of Object.entries(files))
    await writeFile(join(folder, name), objects.map(object => JSON.stringify(object)).join('\n'))
  const { violations } = await validateHistory(folder)
  return Object.values(violations).flat()
}

// The first test may have to compile a large part of etcd.
describe.skipIf(goMissing)("etcd's validation", { tags: 'system', timeout: 600_000 }, () => {
  test('accepts a correct history', async () => {
    expect(await validate({})).toEqual([])
  })

  test('rejects a stale read, and the checks that it then skips do not pass', async () => {
    expect(await validate({ latest: 3 })).toEqual([
      expect.stringMatching(/^Failure: illegal, after 4 requests, at get\("k"\) -> "b"/),
      'not checked',
      'not checked',
    ])
  })

  test('rejects a watch that misses an event', async () => {
    expect(await validate({ watched: [2, 4] })).toEqual([expect.stringContaining('broke Reliable')])
  })

  test('rejects a wrong value at an old revision', async () => {
    expect(await validate({ atRevision3: 2 })).toEqual([expect.stringContaining("didn't match expected")])
  })
})
