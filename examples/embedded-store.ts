// Keeps sorted, typed entries in a folder, without a broker. The entries are still there after a restart.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { number, openStore, text, tuple } from 'loggerhead/store'

const folder = await mkdtemp(join(tmpdir(), 'temperatures-'))
// A key is a city and an hour. The store sorts by the city first, and then by the hour.
const encodings = { keys: tuple(text, number), values: number }

async function record() {
  await using store = await openStore(folder, encodings)
  // A batch is atomic, and is on the disk when the promise resolves.
  await store.write([
    { type: 'put', key: ['Oslo', 12], value: 3.5 },
    { type: 'put', key: ['Lima', 9], value: 19 },
    { type: 'put', key: ['Oslo', 6], value: -2 },
    { type: 'put', key: ['Oslo', 18], value: 1 },
  ])
}

async function report() {
  await using store = await openStore(folder, { ...encodings, readOnly: true })
  console.log(`Lima at 9:00: ${await store.get(['Lima', 9])} °C`)
  for await (const [[city, hour], degrees] of store.entries({ prefix: ['Oslo'] })) {
    console.log(`${city} at ${hour}:00: ${degrees} °C`)
  }
}

await record()
await report()
await rm(folder, { recursive: true })
