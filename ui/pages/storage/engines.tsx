/** Draws a storage engine: the levels of an LSM tree with their tables, or those of a B+tree with their pages. */
import type { ComponentChildren } from 'preact'
import type { BtreeShape, LsmLevel, LsmShape } from '../../../src/storage/engine-shape.ts'
import type { Output } from '../../data/api.ts'
import { formatBytes, formatCount, plural } from '../../parts/format.ts'
import { Card, Facts } from '../../parts/layout.tsx'

type Description = Extract<Output<'GET /engines'>['engines'], { value: unknown }>['value'][number]

const TITLES = {
  groups: 'Groups, offsets and transactions',
  keys: 'Key-value store',
  regions: 'Other regions of the key-value store',
}

const ABOUT = {
  lsm: 'An LSM tree. A full memtable is flushed to a level 0 table, and a full level is merged into the next.',
  btree: 'A B+tree. The bars show how full a sample of its cached pages is.',
  memory: 'This engine keeps all data in memory and is rebuilt from the log at startup.',
}

const percent = (ratio: number) => `${Math.round(100 * ratio)} %`

export function Engine({ engine }: { engine: Description }) {
  const { holds, shape, diskBytes, memoryBytes, writtenBytes, diskWrittenBytes, cacheHits, cacheMisses } =
    engine
  const lookups = cacheHits + cacheMisses
  return (
    <Card title={TITLES[holds]} about={ABOUT[shape?.kind ?? 'memory']}>
      {shape?.kind === 'lsm' && <Lsm {...shape} />}
      {shape?.kind === 'btree' && <Btree {...shape} />}
      <Facts
        items={{
          Size: `${formatBytes(diskBytes)} on disk, ${formatBytes(memoryBytes)} in memory`,
          Written:
            `${formatBytes(writtenBytes)} of data, ${formatBytes(diskWrittenBytes)} written to files ` +
            'since the engine was opened',
          Cache: lookups > 0 && `${percent(cacheHits / lookups)} hit rate over ${plural(lookups, 'lookup')}`,
        }}
      />
    </Card>
  )
}

function Level({ name, note, children }: { name: string; note: string; children: ComponentChildren }) {
  return (
    <li>
      <strong>{name}</strong>
      <div class="storage-track" aria-hidden="true">
        {children}
      </div>
      <span class="muted">{note}</span>
    </li>
  )
}

function Lsm({ memtableBytes, memtableBytesMax, levels, compaction }: LsmShape) {
  const active = memtableBytes.at(-1)!
  const full = memtableBytes.length - 1
  const flushes = full > 0 ? `, and ${formatCount(full)} full` : ''
  return (
    <>
      <ul class="storage-levels" aria-label="Levels">
        <Level name="Memtable" note={`${formatBytes(active)} of ${formatBytes(memtableBytesMax)}${flushes}`}>
          <span class="storage-active" style={{ width: `${(100 * active) / memtableBytesMax}%` }} />
        </Level>
        {levels.map((level, index) => (
          <Tables key={index} level={level} index={index} />
        ))}
      </ul>
      <p class="storage-legend muted">
        <span class="storage-cleaned">table</span>
        <span class="storage-expired">being merged</span>
        <span>
          {!compaction && 'No merge is running.'}
          {compaction && (
            <strong>
              Level {compaction.level} is being merged into level {compaction.target}.
            </strong>
          )}
        </span>
      </p>
    </>
  )
}

/** The track is the limit of the level: a number of tables for level 0, and a size for the others. */
function Tables({ level: { tables, tableCount, bytes, limit }, index }: { level: LsmLevel; index: number }) {
  const note =
    index === 0
      ? `${formatCount(tableCount)} of ${plural(limit, 'table')}, ${formatBytes(bytes)}`
      : `${plural(tableCount, 'table')}, ${formatBytes(bytes)} of ${formatBytes(limit)}`
  return (
    <Level name={`Level ${index}`} note={note}>
      {tables.map(table => (
        <span
          key={table.number}
          class={table.isMerging ? 'storage-expired' : 'storage-cleaned'}
          style={{ width: `${(100 * (index === 0 ? 1 : table.bytes)) / limit}%` }}
          title={`Table ${table.number}: ${plural(table.entries, 'entry', 'entries')}, ${formatBytes(table.bytes)}`}
        />
      ))}
    </Level>
  )
}

function Btree({ depth, levels, pageBytes, pageCount, freePages }: BtreeShape) {
  const nameOf = (index: number) => (index === 0 ? 'Root' : index + 1 === depth ? 'Leaves' : 'Inner pages')
  return (
    <>
      <ul class="storage-levels storage-pages" aria-label="Levels">
        {levels.map(({ pages, isExact, fills }, index) => {
          const mean = fills.reduce((sum, fill) => sum + fill) / fills.length
          const note = `${isExact ? '' : 'about '}${plural(pages, 'page')}, ${percent(mean)} full`
          return (
            <Level key={index} name={nameOf(index)} note={note}>
              {fills.map((fill, at) => (
                <span key={at} style={{ backgroundSize: `100% ${Math.max(4, 100 * fill)}%` }} />
              ))}
            </Level>
          )
        })}
      </ul>
      <p>
        {depth === null ? 'The root page is not cached.' : `A lookup reads ${plural(depth, 'page')}.`} The
        file contains {plural(pageCount, 'page')} of {formatBytes(pageBytes)}, with {formatCount(freePages)}{' '}
        free.
      </p>
    </>
  )
}
