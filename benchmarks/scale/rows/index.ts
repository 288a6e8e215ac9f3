/** Lists the scenarios by the names that `--rows` takes, in the order of the table. */
import type { Scenario } from '../scenario.ts'
import { chart } from './chart.ts'
import { hang, kill } from './failover.ts'
import { frames } from './frames.ts'
import { cut, slow } from './gossip.ts'
import { plans } from './plans.ts'
import { growth, workers } from './processes.ts'
import { puts } from './puts.ts'
import { repair } from './repair.ts'
import { turns } from './turns.ts'

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  turns,
  frames,
  kill,
  hang,
  plans,
  cut,
  slow,
  repair,
  puts,
  growth,
  workers,
  chart,
}
