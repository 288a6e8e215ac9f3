/** The charts of what clients write and read, for one topic or for all. */
import type { Output } from '../../data/api.ts'
import { Chart, remember } from '../../parts/chart.tsx'
import { formatBytes, formatCompact } from '../../parts/format.ts'
import { Card } from '../../parts/layout.tsx'

type Reading = Pick<Output<'GET /overview'>, 'load' | 'ratesAtMs'>

/** `history` names the points that outlive the page. */
export function Traffic({ history, load, ratesAtMs: at }: Reading & { history: string }) {
  const bytes = remember(`bytes ${history}`, at === null ? undefined : [at, load.bytesIn, load.bytesOut])
  const records = remember(`records ${history}`, at === null ? undefined : [at, load.recordsIn])
  return (
    <div class="columns">
      <Card>
        <Chart label="Bytes per second" series={['Written', 'Read']} points={bytes} format={formatBytes} />
      </Card>
      <Card>
        <Chart label="Records per second" series={['Written']} points={records} format={formatCompact} />
      </Card>
    </div>
  )
}
