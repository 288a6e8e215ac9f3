/** Lists the scenarios in the order in which they play. The ids of schemas depend on it. */
import type { Scenarios } from '../session.ts'
import { consumers } from './consumers.ts'
import { metadata } from './metadata.ts'
import { produce } from './produce.ts'
import { schemas } from './schemas.ts'
import { v3 } from './v3.ts'

export const scenarios: Scenarios = { ...produce, ...consumers, ...schemas, ...metadata, ...v3 }
