/**
 * Measures one row about regions, and prints its findings as JSON. Each row has a process of its own, so that
 * it does not collect the garbage of another: `node --expose-gc measure.ts ROW ROUNDS SCALE`.
 */
import { REGION_ROWS } from './rows.ts'

const [name, rounds, scale] = process.argv.slice(2)
const scaled = (size: number) => Math.ceil(size * Number(scale))
const findings = await REGION_ROWS[name!]!({ rounds: Number(rounds), scaled })
process.stdout.write(JSON.stringify(findings), () => process.exit()) // simulated brokers run on
