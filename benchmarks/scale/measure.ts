/** Runs one scenario, and sends its rows to the parent: `measure.ts NAME BROKERS PARTITIONS`. */
import { SCENARIOS } from './rows/index.ts'

const [name, brokers, partitions] = process.argv.slice(2)
const rows = await SCENARIOS[name!]!({ brokers: Number(brokers), partitions: Number(partitions) })
process.send!(rows, () => process.exit()) // simulated brokers run on
