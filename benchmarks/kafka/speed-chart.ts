/**
 * Draws the chart of the README. A bar points right if Loggerhead is better, and left if Kafka is. The scale
 * is logarithmic, so that a win and a loss by the same factor are equally long.
 */
import { drawFrame, text, WIDTH } from '../bars.ts'
import { advantageText, type Comparison, marked } from './comparisons.ts'

const TOP = 72
const ROW = 32
const BAR = 18
const LABEL_LETTERS_MAX = 50
/** The position of equality, and the length of the longest bar. The text of a bar is on the other side. */
const plot = { middle: WIDTH - 270, reach: 240 }
const series = ['Loggerhead is better', 'Kafka is better']

const shortened = (label: string) =>
  label.length > LABEL_LETTERS_MAX ? `${label.slice(0, LABEL_LETTERS_MAX - 1)}…` : label

export function drawSpeed(comparisons: readonly Comparison[]): string {
  const exponents = comparisons.map(({ advantage }) => Math.abs(Math.log10(advantage)))
  const longest = Math.max(1, ...exponents.filter(Number.isFinite))
  const lengthOf = (exponent: number) => Math.round(Math.min(1, exponent / longest) * plot.reach)
  const bottom = TOP + comparisons.length * ROW
  const ticks = [1, 3, 10, 100]
    .filter(factor => Math.log10(factor) <= longest)
    .flatMap(factor =>
      [...new Set([-1, 1].map(side => plot.middle + side * lengthOf(Math.log10(factor))))].flatMap(x => [
        text(x, TOP - 12, factor === 1 ? 'equal' : `${factor}×`, 'quiet middle'),
        `<rect class="s2" x="${x}" y="${TOP - 6}" width="1" height="${factor === 1 ? bottom - TOP + 6 : 6}"/>`,
      ]),
    )
  const bars = comparisons.flatMap(({ label, result, advantage }, row) => {
    const [y, length] = [TOP + row * ROW + (ROW - BAR) / 2, lengthOf(exponents[row]!)]
    const isBetter = advantage >= 1
    const place = `x="${isBetter ? plot.middle + 1 : plot.middle - length}" y="${y}"`
    return [
      `<rect class="s3" x="20" y="${TOP + (row + 1) * ROW}" width="${WIDTH - 40}" height="0.5"/>`,
      text(20, y + 14, marked(shortened(label.replaceAll('`', '')), result), 'large'),
      `<rect class="s${isBetter ? 0 : 1}" ${place} width="${length}" height="${BAR}" rx="2"/>`,
      text(
        plot.middle + (isBetter ? -8 : 9),
        y + 14,
        advantageText(advantage),
        isBetter ? 'large end' : 'large',
      ),
    ]
  })
  const title = 'Loggerhead compared with Apache Kafka (logarithmic scale)'
  return drawFrame({ title, series, height: bottom + 16 }, [
    '<style>.large { font-size: 15px } .middle { text-anchor: middle } .end { text-anchor: end }</style>',
    ...ticks,
    ...bars,
  ])
}
