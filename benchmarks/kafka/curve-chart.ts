/** Draws throughput against p99 as SVG. Both axes are logarithmic. */
import { drawFrame, text, WIDTH } from '../bars.ts'
import { type Finding, median } from '../finding.ts'
import { curveName, curveRates } from './rows/latency.ts'

const HEIGHT = 420
const plot = { left: 70, right: WIDTH - 50, top: 70, bottom: HEIGHT - 50 }
const series = ['Loggerhead, synced', 'Apache Kafka, not synced', 'bare server, synced']

/** Returns a function that maps the values from `low` to `high` to the pixels from `first` to `last`. */
const logScale = (low: number, high: number, first: number, last: number) => (value: number) =>
  Math.round(first + (Math.log(value / low) / Math.log(high / low)) * (last - first))

export function drawCurve(findings: readonly Finding[]): string {
  const lines = (['ours', 'theirs', 'limit'] as const).map(side =>
    curveRates
      .map(rate => ({ rate, p99: median(findings.find(one => one.what === curveName(rate))?.[side] ?? []) }))
      .filter(({ p99 }) => p99 > 0),
  )
  const exponents = lines.flat().map(({ p99 }) => Math.log10(p99))
  const [lowest, highest] = [Math.floor(Math.min(0, ...exponents)), Math.ceil(Math.max(1, ...exponents))]
  const decades = Array.from({ length: highest - lowest + 1 }, (_, step) => 10 ** (lowest + step))
  const x = logScale(curveRates[0]!, curveRates.at(-1)!, plot.left + 20, plot.right)
  const y = logScale(decades[0]!, decades.at(-1)!, plot.bottom, plot.top)
  const label = (value: number) => value.toLocaleString('en-US')
  return drawFrame({ title: 'Throughput against p99', series, height: HEIGHT }, [
    text(20, plot.top - 16, 'p99 in ms', 'quiet'),
    text(plot.left, HEIGHT - 12, 'requests a second; a line ends where its server cannot keep up', 'quiet'),
    ...decades.flatMap(ms => [
      `<rect class="s3" x="${plot.left}" y="${y(ms)}" width="${plot.right - plot.left}" height="0.5"/>`,
      text(20, y(ms) + 4, label(ms), 'quiet'),
    ]),
    ...curveRates.map(rate => text(x(rate) - 3 * label(rate).length, plot.bottom + 18, label(rate), 'quiet')),
    ...lines.flatMap((points, number) => [
      `<polyline class="l${number}" points="${points.map(({ rate, p99 }) => `${x(rate)},${y(p99)}`).join(' ')}"/>`,
      ...points.map(({ rate, p99 }) => `<circle class="s${number}" cx="${x(rate)}" cy="${y(p99)}" r="4"/>`),
    ]),
  ])
}
