/** Adapts `api/route` to `/events/v1`: a handler gets the bus, and returns a whole response. */
import type { HttpResponse } from '../../../base/http/http.ts'
import { type ApiCall, type ApiRoute, routeBuilder } from '../../api/route.ts'
import type { Bus, Host } from './context.ts'

export interface Call extends ApiCall {
  readonly bus: Bus
  readonly host: Host
}

export type Route = ApiRoute<Call, Promise<HttpResponse>>

export const route = routeBuilder<Call, Promise<HttpResponse>>()
