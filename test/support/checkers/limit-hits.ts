import type { EmbeddedBroker } from '../../../src/index.ts'
import { readPrometheusText } from './prometheus-text.ts'

/** Returns how often a limit was reached, according to the broker's metrics. */
export async function hitsOf(broker: Pick<EmbeddedBroker, 'metrics'>, limit: string): Promise<number> {
  const metric = readPrometheusText(await broker.metrics()).get('loggerhead_limit_hits_total')
  const sample = metric?.samples.find(({ labels }) => labels.limit === limit)
  if (!sample) throw new Error(`there is no metric for the limit ${limit}`)
  return sample.value
}

/** Returns the value of a metric without labels. */
export async function gaugeOf(broker: Pick<EmbeddedBroker, 'metrics'>, name: string): Promise<number> {
  return readPrometheusText(await broker.metrics()).get(name)!.samples[0]!.value
}

/** Waits until a condition is true. Only the test's own timeout limits this wait. */
export async function until(isSo: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isSo())) await new Promise(resolve => setTimeout(resolve, 10))
}
