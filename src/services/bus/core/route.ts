/** Adapts `api/route` to `/events/v1`: a handler gets the bus, and returns a whole response. */
import type { HttpResponse } from '../../../base/http/http.ts'
import { type ApiCall, type ApiRoute, routeBuilder } from '../../api/route.ts'
import type { Bus, BusHost } from './context.ts'

export interface BusCall extends ApiCall {
  readonly bus: Bus
  readonly host: BusHost
}

export type BusRoute = ApiRoute<BusCall, Promise<HttpResponse>>

export const route = routeBuilder<BusCall, Promise<HttpResponse>>()
