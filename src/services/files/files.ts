/** Connects the parts of the file server. */
import type { Service, ServiceHost } from '../service.ts'
import type { settings } from './settings.ts'

export async function open(_host: ServiceHost<typeof settings>): Promise<Service> {
  return {}
}
