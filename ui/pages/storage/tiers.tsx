/** Draws which offsets of a tiered partition are in the bucket, and which are on the disk. */
import { formatBytes, formatCount, formatDuration } from '../../parts/format.ts'
import { Notice } from '../../parts/layout.tsx'
import type { Log } from './log.ts'

type Tier = NonNullable<Log['tier']>

export function Tiers({ log, tier }: { log: Log; tier: Tier }) {
  const { startOffset, localStart, tieredEnd, bytes, waiting, problem } = tier
  const lanes = [
    { name: 'Bucket', kind: 'remote', from: startOffset, to: Math.max(startOffset, tieredEnd), bytes },
    {
      name: 'Disk',
      kind: 'sealed',
      from: localStart,
      to: Math.max(localStart, log.endOffset),
      bytes: log.sizeBytes,
    },
  ]
  const share = (offsets: number) => `${(100 * offsets) / Math.max(1, log.endOffset - startOffset)}%`
  return (
    <section class="storage-tiers" aria-label="Tiers">
      {problem && <Notice tone="warn">{problem}</Notice>}
      <ul class="storage-levels">
        {lanes.map(({ name, kind, from, to, bytes }) => (
          <li key={name}>
            <strong>{name}</strong>
            <div class="storage-track" aria-hidden="true">
              {from < to && (
                <span
                  class={`storage-${kind}`}
                  style={{
                    marginLeft: `min(${share(from - startOffset)}, 100% - 6px)`,
                    width: share(to - from),
                  }}
                />
              )}
            </div>
            <span class="muted">
              {from < to
                ? `${formatBytes(bytes)}, offsets ${formatCount(from)} to ${formatCount(to - 1)}`
                : 'no records'}
            </span>
          </li>
        ))}
      </ul>
      <p class="muted">{uploadOf(waiting, Math.max(startOffset, tieredEnd) >= log.endOffset)}</p>
    </section>
  )
}

function uploadOf(waiting: Tier['waiting'], isComplete: boolean): string {
  if (isComplete) return 'All records have been uploaded.'
  if (!waiting || waiting.bytes === 0) return 'The newest records are only on local disk.'
  return `${formatBytes(waiting.bytes)} waiting to be uploaded for ${formatDuration(waiting.ms)}.`
}
