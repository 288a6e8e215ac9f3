/** Defines what the requests of share groups need of the broker. */
import type { FetchParts } from '../fetching/fetch-parts.ts'
import type { RequestContext } from '../requests/request-context.ts'
import type { ShareGroupRuntime } from './open-share-groups.ts'

export type ShareContext = RequestContext<FetchParts & { readonly shareGroups: ShareGroupRuntime }>
