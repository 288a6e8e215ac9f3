/** The small parts that all views of the store share. A key is always in the API's text, with `\xNN` for bytes. */
import type { Output } from '../../data/api.ts'
import { href } from '../../data/view.ts'
import { formatDuration } from '../../parts/format.ts'
import { JsonLine } from '../../parts/json-view.tsx'
import { Badge, Meter } from '../../parts/layout.tsx'

export type Value = Output<'GET /key'>['value']
type Lease = NonNullable<Output<'GET /key'>['lease']>

/** Returns the name of the folder that has a key, with its slash. */
export function folderOf(key: string): string {
  return key.slice(0, key.lastIndexOf('/') + 1)
}

export function KeyLink({ name, isCut }: { name: string; isCut: boolean }) {
  if (isCut) return <span class="mono clip">{name}…</span>
  return (
    <a class="mono clip" href={href('keys', { prefix: folderOf(name) || undefined, key: name })}>
      {name}
    </a>
  )
}

export function looksLikeJson({ encoding, text }: Value): boolean {
  return encoding === 'utf8' && /^\s*(?:\{\s*["}]|\[\s*[[\]{"\d])/.test(text)
}

/** Returns hexadecimal digits with a space between bytes. */
export function spacedHex(digits: string): string {
  return digits.replace(/..(?!$)/g, '$& ')
}

/** The beginning of a value in one line. */
export function ValueLine({ value }: { value: Value }) {
  if (value.bytes === 0) return <span class="muted">empty</span>
  return (
    <span class="keys-line mono">
      {value.encoding === 'hex' && (
        <>
          <Badge>hex</Badge>{' '}
        </>
      )}
      {looksLikeJson(value) ? (
        <JsonLine text={value.text} />
      ) : value.encoding === 'hex' ? (
        spacedHex(value.text)
      ) : (
        value.text
      )}
      {value.isCut && '…'}
    </span>
  )
}

export function Countdown({ time }: Lease) {
  if (!time) return <span class="muted">The leader is not responding</span>
  const { left, granted } = time
  const clock = (seconds: number) => {
    if (seconds < 60) return `${seconds} s`
    return seconds < 3_600
      ? `${Math.floor(seconds / 60)} min ${seconds % 60} s`
      : formatDuration(1_000 * seconds)
  }
  return (
    <span class="keys-countdown">
      <Meter value={left} max={granted} tone={left < granted / 4 ? 'warn' : 'accent'} />
      <span role="timer">{clock(left)}</span> <span class="muted">of {formatDuration(1_000 * granted)}</span>
    </span>
  )
}
