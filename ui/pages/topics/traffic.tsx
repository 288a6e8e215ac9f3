/** The charts of what clients write and read, for one topic or for all. */
import { useMemo } from 'preact/hooks'
import { useLive } from '../../data/hooks.ts'
import { Chart, clockOf, type Point } from '../../parts/chart.tsx'
import { formatBytes, formatCompact } from '../../parts/format.ts'
import { Card } from '../../parts/layout.tsx'

export function Traffic({ topic }: { topic?: string }) {
  const { data } = useLive('GET /traffic', topic === undefined ? {} : { topic }, 2_500)
  const { bytes, records } = useMemo(() => {
    const points = data?.points ?? []
    return {
      bytes: points.map(([timeMs, , bytesIn, bytesOut]): Point => [timeMs, bytesIn, bytesOut]),
      records: points.map(([timeMs, recordsIn]): Point => [timeMs, recordsIn]),
    }
  }, [data])
  const note = data?.isOverLimit
    ? 'Incomplete: a broker has more active topics than it can keep history for.'
    : data?.partialUntilMs != null &&
      `Incomplete before ${clockOf(data.partialUntilMs)}: one broker’s history is missing.`
  return (
    <div class="columns">
      <Card>
        <Chart
          label="Bytes per second"
          series={['Written', 'Read']}
          points={bytes}
          format={formatBytes}
          note={note}
        />
      </Card>
      <Card>
        <Chart
          label="Records per second"
          series={['Written']}
          points={records}
          format={formatCompact}
          note={note}
        />
      </Card>
    </div>
  )
}
