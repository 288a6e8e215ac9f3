/**
 * Kills a broker under load again and again, and restarts it with the same folder. No acknowledged record may
 * be lost, repeated or out of order. Consumer groups must continue from their committed offsets.
 */
import { type BrokerKind, createBroker } from '../support/harness/broker.ts'
import type { Draw } from '../support/harness/draw.ts'
import { sleep } from '../support/harness/process.ts'
import type { Report } from '../support/harness/report.ts'
import { Workload } from './workload.ts'

export async function killLoop(kind: BrokerKind, rounds: number, draw: Draw, report: Report): Promise<void> {
  const broker = await createBroker(kind)
  let workload: Workload | undefined
  try {
    await broker.start()
    workload = await Workload.start(broker)
    for (let round = 1; round <= rounds; round++) {
      await workload.progress()
      await sleep(draw(500))
      await broker.kill()
      const began = performance.now()
      await broker.start()
      const startMs = Math.round(performance.now() - began)
      const problems = await workload.check()
      const { acknowledged, commits } = workload
      report.judge(
        `kill -9 ${round}/${rounds}: ${acknowledged} records acknowledged, ${commits} commits, restarted in ${startMs} ms`,
        problems,
      )
      if (problems.length > 0) return
    }
    await workload.progress()
    report.judge('kill -9: every log was read from its start', await workload.finish())
  } finally {
    await workload?.abandon()
    await broker.remove()
  }
}
