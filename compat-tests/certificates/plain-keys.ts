/** Searches everything that brokers write for their private keys. It unseals them to know what they are. */
import { createPrivateKey, type KeyObject } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { NodeRandom } from '../../src/base/node/node-random.ts'
import { KeySealer } from '../../src/security/sealed-key.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { type AcmeCluster, PASSPHRASE } from './acme-cluster.ts'

/** Bytes by the place where they were found. */
type Places = Map<string, Buffer>

const SEALED_KEY = /\{"passphraseId":"\w+","salt":"[^"]+","ciphertext":"[^"]+"\}/g
const COMMAND = join(import.meta.dirname, '../../bin/loggerhead.js')

const loggerhead = (...args: string[]) => runOrThrow(process.execPath, [COMMAND, ...args])

/** Returns the data folders and logs of all brokers, and a backup, a dump and the settings of the first. */
export async function everythingWritten(cluster: AcmeCluster): Promise<Places> {
  const { logFolder, bootstrap } = cluster.node(1)
  const backup = cluster.pebble.path('backup')
  await loggerhead('backup', backup, '--data', logFolder)
  const places: Places = new Map([['the logs', Buffer.from(cluster.log)]])
  for (const folder of [backup, ...cluster.nodeIds.map(nodeId => cluster.node(nodeId).logFolder)])
    for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name)
      if (entry.isFile()) places.set(path, readFileSync(path))
    }
  const withKeys = [...places].filter(([path, bytes]) => path.startsWith(logFolder) && sealedKeysIn(bytes)[0])
  if (withKeys.length === 0) throw new Error(`no file in ${logFolder} has a sealed key`)
  places.set(
    'the dump',
    Buffer.from(await loggerhead('dump', '--records', ...withKeys.map(([path]) => path))),
  )
  const settings = await loggerhead('config', 'get', 'broker', '1', '--all', '--brokers', bootstrap)
  return places.set('the settings', Buffer.from(settings))
}

/** Returns all keys that were ever sealed, each with the name of its record. */
export async function unsealAll({ pebble }: AcmeCluster, places: Places): Promise<[string, KeyObject][]> {
  const sealer = new KeySealer([PASSPHRASE], new NodeRandom())
  const unseal = (sealed: string) =>
    Promise.any(
      ['acme', `acme ${pebble.directory}`, 'authority'].map(
        async (name): Promise<[string, KeyObject]> => [
          name,
          createPrivateKey(await sealer.unseal(name, JSON.parse(sealed))),
        ],
      ),
    )
  return Promise.all([...new Set([...places.values()].flatMap(sealedKeysIn))].map(unseal))
}

/**
 * Returns the places that have a key. Every format contains its secret number: DER as bytes, PEM in Base64
 * at one of three alignments, and JWK in Base64 for URLs.
 */
export function placesWith(key: KeyObject, places: Places): string[] {
  const scalar = Buffer.from(key.export({ format: 'jwk' }).d!, 'base64url')
  const parts = [0, 1, 2].map(at => scalar.subarray(at, at + 30))
  const forms = [
    ...(['latin1', 'hex'] as const).map(encoding => scalar.toString(encoding)),
    ...parts.flatMap(part => [part.toString('base64'), part.toString('base64url')]),
    'PRIVATE KEY-----',
  ]
  const has = (text: string) => forms.some(form => text.includes(form))
  const unwrapped = (text: string) => text.replaceAll(/\n|\\n/g, '')
  return [...places].flatMap(([place, bytes]) => {
    const text = bytes.toString('latin1')
    return has(text) || has(unwrapped(text)) ? [place] : []
  })
}

function sealedKeysIn(bytes: Buffer): string[] {
  return bytes.toString('latin1').match(SEALED_KEY) ?? []
}
