/**
 * Uses our stores in place of LevelDB: the test suite of `abstract-level`, and packages that are written for
 * `classic-level`. The packages also run with `classic-level` itself, and must return the same results.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, test } from 'vitest'
import { Level } from '../../src/level.ts'
import { run } from '../../test/support/harness/process.ts'

const require = createRequire(import.meta.url)
const folder = mkdtempSync(join(tmpdir(), 'loggerhead-level-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** The suite creates hundreds of stores, and each of them syncs several files. */
const timeout = 240_000

test.each(['lsm', 'btree', 'memory'])(
  'the suite of abstract-level passes with %s',
  { timeout },
  async engine => {
    const program = fileURLToPath(new URL('own-suite.ts', import.meta.url))
    const { code, stdout } = await run(process.execPath, [program, engine], { timeoutMs: timeout })
    expect(stdout.split('\n').filter(line => line.startsWith('not ok'))).toEqual([])
    expect(code).toBe(0)
    expect(Number(/^# pass +(\d+)$/m.exec(stdout)![1])).toBeGreaterThan(4_000)
  },
)

interface Database {
  close(): Promise<void>
}

const databases: Record<string, (name: string, options?: object) => Database> = {
  'our LSM tree': (name, options) => new Level(join(folder, `lsm-${name}`), { ...options, engine: 'lsm' }),
  'our B+tree': (name, options) => new Level(join(folder, `btree-${name}`), { ...options, engine: 'btree' }),
  'classic-level': (name, options) => {
    const { ClassicLevel } = require('classic-level')
    return new ClassicLevel(join(folder, `classic-${name}`), options)
  },
}

describe.each(Object.entries(databases))('with %s', (_, open) => {
  test('quadstore finds facts', async () => {
    const { Quadstore } = require('quadstore')
    const { DataFactory } = require('rdf-data-factory')
    const facts = new DataFactory()
    const name = (path: string) => facts.namedNode(`http://zoo/${path}`)
    const store = new Quadstore({ backend: open('quadstore'), dataFactory: facts })
    await store.open()
    const quads = Array.from({ length: 300 }, (_, i) =>
      facts.quad(name(`animal/${i}`), name('eats'), facts.literal(i % 10 === 7 ? 'fish' : 'grass')),
    )
    await store.multiPut(quads)
    await store.del(quads[7])
    const { items } = await store.get({ predicate: name('eats'), object: facts.literal('fish') })
    expect(items.length).toBe(29)
    expect(items.at(-1).subject.value).toBe('http://zoo/animal/97')
    await store.close()
  })

  test('search-index finds texts', async () => {
    const { SearchIndex } = await import('search-index' as string)
    const charwise = require('charwise')
    const db = open('search-index', { keyEncoding: charwise, valueEncoding: 'json' })
    // The package also creates a LevelDB of this name, which it does not use.
    const index = new SearchIndex({ db, name: mkdtempSync(join(folder, 'unused-')) })
    await index.PUT([
      { _id: 1, text: 'a turtle swims' },
      { _id: 2, text: 'a broker keeps records' },
      { _id: 3, text: 'the turtle keeps its shell' },
    ])
    const find = async (...words: string[]) => {
      const { RESULT: found } = await index.QUERY({ AND: words })
      return found.map(({ _id }: { _id: number }) => _id).sort()
    }
    expect(await find('turtle')).toEqual([1, 3])
    expect(await find('turtle', 'keeps')).toEqual([3])
    await db.close()
  })
})
