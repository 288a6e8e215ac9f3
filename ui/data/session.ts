/** The user of this tab, and what the broker offers. The frame shows no page before it knows them. */
import type { Output } from './api.ts'
import { Store } from './store.ts'

export const session = new Store<Output<'GET /session'> | undefined>(undefined)
