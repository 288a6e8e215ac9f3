/**
 * Shows JSON in colours, with the digits and the order of keys that were sent. It takes the text and never
 * parses it. The number of elements is bounded, whatever the text is.
 */
import { useMemo, useState } from 'preact/hooks'
import { indentJson, spaceBetween, type Token, tokensOf } from './json-tokens.ts'

const COLOURED_TOKENS_MAX = 4_000
const LINE_LENGTH_MAX = 240

/** An indented block. A long one shows its beginning first, and the whole without colours. */
export function JsonView({ text }: { text: string }) {
  const [expanded, expand] = useState<string>()
  const tokens = useMemo(() => [...tokensOf(text).take(COLOURED_TOKENS_MAX + 1)], [text])
  if (expanded === text) return <pre class="json">{indentJson(text)}</pre>
  return (
    <>
      <pre class="json">
        {tokens.map((token, at) => [spaceBetween(tokens[at - 1], token), coloured(token)])}
      </pre>
      {tokens.length > COLOURED_TOKENS_MAX && (
        <button type="button" onClick={() => expand(text)}>
          Show the rest
        </button>
      )}
    </>
  )
}

/** The beginning of a text in one line, for the cell of a table. */
export function JsonLine({ text, lengthMax = LINE_LENGTH_MAX }: { text: string; lengthMax?: number }) {
  const tokens = [...tokensOf(text.slice(0, lengthMax))]
  return (
    <code class="json">
      {tokens.map(token =>
        token.kind === 'comma' || token.kind === 'colon' ? `${token.text} ` : coloured(token),
      )}
      {text.length > lengthMax && '…'}
    </code>
  )
}

function coloured({ kind, text }: Token) {
  const isPlain = kind !== 'key' && kind !== 'string' && kind !== 'number' && kind !== 'word'
  return isPlain ? text : <span class={`json-${kind}`}>{text}</span>
}
