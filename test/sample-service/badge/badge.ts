/** Answers each request with a star for each entry that the caller has written in the guestbook. */
import type { Service, ServiceHost } from '../../../src/services/service.ts'
import { Guestbook } from '../contract.ts'

export function open(host: ServiceHost): Service {
  return {
    async http(request) {
      const principal = await host.auth.authenticate(request)
      const guestbook = await host.use(Guestbook, { principal })
      return { status: 200, body: `${principal.user} ${'*'.repeat(await guestbook.count())}` }
    },
  }
}
