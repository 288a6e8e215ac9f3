/** A chart of values over time, drawn by uPlot. Only the pages that have a chart load it. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import UPlot from 'uplot'
import { useStore } from '../data/store.ts'
import { theme } from '../data/theme.ts'

const KEPT_MS = 15 * 60_000
/** A young chart shows this much time, so that its first points do not fill its width. */
const SHOWN_MS_MIN = 60_000

/** A time in milliseconds, and one value for each series. Null is a gap. */
export type Point = readonly [timeMs: number, ...values: (number | null)[]]

const histories = new Map<string, Point[]>()

/** Adds a point to the history with a name, if it is new. Returns the last 15 minutes since the first visit. */
export function remember(name: string, point: Point | undefined): readonly Point[] {
  const points = histories.get(name) ?? []
  if (!point || point[0] <= (points.at(-1)?.[0] ?? 0)) return points
  const kept = [...points.filter(([timeMs]) => timeMs > point[0] - KEPT_MS), point]
  histories.set(name, kept)
  return kept
}

export function Chart(props: {
  label: string
  series: readonly string[]
  points: readonly Point[]
  format(value: number | null): string
  height?: number
}) {
  const { label, series, points, format, height = 170 } = props
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot>(null)
  const columns = [
    points.map(([timeMs]) => timeMs),
    ...series.map((_, at) => points.map(point => point[at + 1] ?? null)),
  ]
  useLayoutEffect(() => {
    const element = box.current!
    const chart = new UPlot(optionsOf(element, series, format, height), columns as UPlot.AlignedData, element)
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }))
    observer.observe(element)
    plot.current = chart
    return () => {
      observer.disconnect()
      chart.destroy()
    }
  }, [series.join(), height, useStore(theme)])
  useLayoutEffect(() => plot.current!.setData(columns as UPlot.AlignedData), [points])
  return (
    <figure class="chart" aria-label={label}>
      <div ref={box} />
    </figure>
  )
}

function optionsOf(
  element: HTMLElement,
  series: readonly string[],
  format: (value: number | null) => string,
  height: number,
): UPlot.Options {
  // A canvas cannot read the variables of CSS.
  const style = getComputedStyle(element)
  const color = (name: string) => style.getPropertyValue(`--${name}`)
  const axis = { stroke: color('muted'), font: `11px ${style.fontFamily}`, ticks: { show: false } }
  const clock = (ms: number) => new Date(ms).toLocaleTimeString('en-GB')
  return {
    width: element.clientWidth,
    height,
    ms: 1,
    padding: [10, 24, 0, 0],
    cursor: { y: false, drag: { x: false } },
    legend: { markers: { width: 0, fill: (_, at) => color(`series-${at}`) } },
    scales: {
      x: { range: (_, from, to) => (to == null ? [null, null] : [Math.min(from, to - SHOWN_MS_MIN), to]) },
      y: { range: (_, __, max) => [0, max > 0 ? max * 1.15 : 1] },
    },
    axes: [
      { ...axis, size: 28, space: 90, grid: { show: false }, values: (_, times) => times.map(clock) },
      {
        ...axis,
        size: 72,
        space: 36,
        grid: { stroke: color('line'), width: 1 },
        values: (_, all) => all.map(format),
      },
    ],
    series: [
      { value: (_, ms) => (ms == null ? 'now' : clock(ms)) },
      ...series.map((label, at) => ({
        label,
        width: 1.75,
        stroke: color(`series-${at + 1}`),
        fill: `${color(`series-${at + 1}`)}18`,
        points: { show: false },
        value: (chart: UPlot, value: number | null, index: number, hovered: number | null) =>
          format(hovered === null ? (chart.data[index]!.at(-1) ?? null) : value),
      })),
    ],
  }
}
