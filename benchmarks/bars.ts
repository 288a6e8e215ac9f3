/**
 * Draws horizontal bar charts as SVG. The charts have their own background, and follow the reader's light or
 * dark mode.
 */

/** A column of bars. */
export interface Panel {
  title: string
  /** The distance from the left edge of the picture, in pixels. */
  x: number
  width: number
  /** The bars of each row of the picture. A bar without a value is shown as a dash. */
  rows: readonly (readonly Bar[])[]
  /**
   * Whether each row is scaled to its own longest bar. By default, all rows are scaled to the longest bar of
   * the panel.
   */
  isRelative?: boolean
}

export interface Bar {
  /** The index of the bar's colour in `colours`. */
  series: number
  value: number | undefined
  label: string
}

export interface Picture {
  title: string
  series: readonly string[]
  rowTitles: readonly string[]
  panels: readonly Panel[]
}

/** The colour of each series on a light background, and on a dark one. */
const colours = [
  ['#2563c9', '#5b93f0'],
  ['#d9670f', '#f0964b'],
  ['#858d97', '#8b949e'],
  ['#bcc3cb', '#565e68'],
] as const

export const WIDTH = 960
const BAR = 11
const ROW_GAP = 12
const HEAD = 84
const LABEL = 52
const MARGIN = 20
/** The approximate width of a letter, in pixels. */
const LETTER = 6.5

export function drawBars({ title, series, rowTitles, panels }: Picture): string {
  const heights = rowTitles.map((_, row) => Math.max(...panels.map(({ rows }) => rows[row]!.length)) * BAR)
  const tops = heights.map((_, row) => HEAD + sum(heights.slice(0, row)) + row * ROW_GAP)
  const height = HEAD + sum(heights) + rowTitles.length * ROW_GAP + MARGIN / 2
  return drawFrame({ title, series, height }, [
    ...rowTitles.map((name, row) => text(MARGIN, tops[row]! + heights[row]! / 2 + 4, name)),
    ...panels.flatMap(panel => [
      text(panel.x, HEAD - 12, panel.title, 'quiet'),
      ...panel.rows.flatMap((bars, row) => drawRow(panel, bars, tops[row]!)),
    ]),
  ])
}

/** Returns a whole picture: the background, the title, the legend, and the given elements. */
export function drawFrame(
  { title, series, height }: Pick<Picture, 'title' | 'series'> & { height: number },
  parts: readonly string[],
): string {
  const size = `width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}"`
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img">`,
    `<title>${title}</title>`,
    style(),
    `<rect class="ground" width="${WIDTH}" height="${height}" rx="8"/>`,
    text(MARGIN, 28, title, 'title'),
    ...legend(series),
    ...parts,
    '</svg>',
    '',
  ].join('\n')
}

function drawRow({ x, width, rows, isRelative }: Panel, bars: readonly Bar[], top: number): string[] {
  const longest = Math.max(...(isRelative ? bars : rows.flat()).map(({ value }) => value ?? 0))
  return bars.flatMap(({ series, value, label }, place) => {
    const y = top + place * BAR
    if (value === undefined) return [text(x, y + 9, '–', 'small')]
    const length = Math.max(1, Math.round((value / (longest || 1)) * (width - LABEL)))
    const bar = `<rect class="s${series}" x="${x}" y="${y + 1}" width="${length}" height="${BAR - 2}" rx="1.5"/>`
    return [bar, text(x + length + 5, y + 9, label, 'small')]
  })
}

function legend(series: readonly string[]): string[] {
  const widths = series.map(name => 36 + name.length * LETTER)
  return series.flatMap((name, i) => {
    const x = WIDTH - sum(widths.slice(i))
    return [`<rect class="s${i}" x="${x}" y="19" width="10" height="10" rx="2"/>`, text(x + 16, 28, name)]
  })
}

export function text(x: number, y: number, content: string, name = ''): string {
  const safe = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
  return `<text${name && ` class="${name}"`} x="${x}" y="${y}">${safe}</text>`
}

function style(): string {
  const rules = (ground: string, ink: string, quiet: string, shade: 0 | 1) =>
    [
      `.ground { fill: ${ground} } text { fill: ${ink} } .quiet, .small { fill: ${quiet} }`,
      ...colours.map((pair, i) => `.s${i} { fill: ${pair[shade]} } .l${i} { stroke: ${pair[shade]} }`),
    ].join(' ')
  return [
    '<style>',
    'text { font: 12px system-ui, "Segoe UI", "DejaVu Sans", sans-serif } .small { font-size: 10px }',
    '.title { font-size: 15px; font-weight: 600 } polyline { fill: none; stroke-width: 2 }',
    rules('#ffffff', '#1f2328', '#59636e', 0),
    `@media (prefers-color-scheme: dark) { ${rules('#0d1117', '#e6edf3', '#9198a1', 1)} }`,
    '</style>',
  ].join('\n')
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
