/**
 * @module-tag system
 */
import { openLoggedMemoryEngine } from '../../../test/support/fakes/logged-memory-engine.ts'
import { describeDurableEngine } from './crash.contract.ts'

describeDurableEngine('memory with a write-ahead log', openLoggedMemoryEngine, 300)
