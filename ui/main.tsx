/**
 * Starts the page.
 *
 * Invariant: data from the broker becomes only text nodes, and no invisible character reaches the screen. Preact
 * never parses text as markup. The hook below escapes the invisible characters of all text, so no page can
 * forget it.
 */
import { options, render } from 'preact'
import { Frame } from './frame.tsx'
import { visible } from './parts/format.ts'

const next = options.vnode
options.vnode = vnode => {
  const { type, props } = vnode as { type: unknown; props: unknown }
  // Preact makes a node without a type for each text that it renders.
  if (type === null && typeof props === 'string') Object.assign(vnode, { props: visible(props) })
  next?.(vnode)
}

render(<Frame />, document.body)
