/** A chart of values over time, drawn by uPlot. Only the pages that have a chart load it. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import UPlot from 'uplot'
import { useStore } from '../data/store.ts'
import { theme } from '../data/theme.ts'
import { formatBytes } from './format.ts'

/** A young chart shows this much time, so that its first points do not fill its width. */
const SHOWN_MS_MIN = 30_000
const HEIGHT = 168
/** The steps of an axis whose labels are round in KiB and MiB. */
const BINARY_STEPS = Array.from({ length: 50 }, (_, power) => 2 ** power)

/** A time in milliseconds, and one value for each series. A missing value is a gap. */
export type Point = readonly [timeMs: number, ...values: (number | undefined)[]]

interface ChartProps {
  label: string
  series: readonly string[]
  points: readonly Point[]
  format(value: number | null): string
  /** A sentence about what the chart lacks. */
  note?: string | false | undefined
}

/** Its caption has the latest values, or those under the pointer. */
export function Chart(props: ChartProps) {
  const { label, series, points, format, note } = props
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot>(null)
  const [hovered, setHovered] = useState<number | null>(null)
  const columns = ['time', ...series].map((_, at) => points.map(point => point[at] ?? null))
  useLayoutEffect(() => {
    const element = box.current!
    const hooks = { setCursor: [({ cursor }: UPlot) => setHovered(cursor.idx ?? null)] }
    const chart = new UPlot({ ...optionsOf(element, props), hooks }, columns as UPlot.AlignedData, element)
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT }))
    observer.observe(element)
    plot.current = chart
    return () => {
      observer.disconnect()
      chart.destroy()
    }
  }, [series.join(), useStore(theme)])
  useLayoutEffect(() => plot.current!.setData(columns as UPlot.AlignedData), [points])
  const shown = points.at(hovered ?? -1)
  return (
    <figure class="chart">
      <figcaption>
        <h2>{label}</h2>
        {hovered !== null && shown && <span class="muted">{clockOf(shown[0])}</span>}
        {series.map((name, at) => (
          <span key={name}>
            <i style={{ background: `var(--series-${at + 1})` }} />
            <span class="muted">{name}</span> <strong>{format(shown?.[at + 1] ?? null)}</strong>
          </span>
        ))}
      </figcaption>
      <div ref={box} />
      {note && <p class="muted">{note}</p>}
    </figure>
  )
}

export function clockOf(ms: number): string {
  return new Date(ms).toLocaleTimeString('en-GB')
}

function optionsOf(element: HTMLElement, { series, format }: ChartProps): UPlot.Options {
  // A canvas cannot read the variables of CSS.
  const style = getComputedStyle(element)
  const color = (name: string) => style.getPropertyValue(`--${name}`)
  const axis = { stroke: color('muted'), font: `11px ${style.fontFamily}`, ticks: { show: false } }
  // Around a single point, uPlot's own range reaches into the future.
  const timeRange = ({ data: [times] }: UPlot): [number, number] => {
    const to = times[times.length - 1] ?? Date.now()
    return [Math.min(times[0] ?? to, to - SHOWN_MS_MIN), to]
  }
  return {
    width: element.clientWidth,
    height: HEIGHT,
    ms: 1,
    padding: [8, 24, 0, 0],
    cursor: { y: false, drag: { x: false }, points: { size: 7 } },
    legend: { show: false },
    scales: {
      x: { range: timeRange },
      y: { range: (_, __, max) => [0, Math.max(4, (max ?? 0) * 1.2)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        gap: 9,
        space: 90,
        grid: { show: false },
        values: (_, times) => times.map(clockOf),
      },
      {
        ...axis,
        ...(format === formatBytes && { incrs: BINARY_STEPS }),
        size: 56,
        space: 30,
        grid: { stroke: color('line'), width: 1 },
        values: (_, all) => all.map(format),
      },
    ],
    series: [{}, ...series.map((_, at) => lineOf(color(`series-${at + 1}`)))],
  }
}

function lineOf(color: string): UPlot.Series {
  const fill = ({ ctx, bbox }: UPlot) => {
    const gradient = ctx.createLinearGradient(0, 0, 0, (bbox.top || 0) + (bbox.height || 0))
    gradient.addColorStop(0, `${color}48`)
    gradient.addColorStop(1, `${color}04`)
    return gradient
  }
  return { width: 2, stroke: color, fill, paths: UPlot.paths.spline!(), points: { show: false } }
}
