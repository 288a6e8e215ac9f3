/** Starts the Apache Kafka that all live suites share, because a start takes many seconds. */
import type { TestProject } from 'vitest/node'
import { startBroker, stopAndRemove } from '../../test/support/harness/broker.ts'
import type {} from './scenario.ts'
import { warmUp } from './warm-up.ts'

export default async function startKafka(project: TestProject): Promise<(() => Promise<void>) | undefined> {
  if (!process.env.COMPAT_KAFKA) return undefined
  const kafka = await startBroker('kafka')
  await warmUp(kafka)
  const { kind, host, port, bootstrap } = kafka
  project.provide('kafka', { kind, host, port, bootstrap })
  return () => stopAndRemove(kafka)
}
