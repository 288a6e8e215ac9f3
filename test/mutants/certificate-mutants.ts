/** Defects of the certificates that renew themselves. */
import type { Mutant } from './mutant.ts'

export const certificateMutants: readonly Mutant[] = [
  {
    breaks: 'an attempt to get a certificate is not committed with its wait before the order',
    file: 'src/certificates/acme-order.ts',
    text: 'order: { ...next, isRunning: true },',
    instead: `order: { ...next, isRunning: true },
      ...{ attempt: { ...nextAttempt(record, wish, now, 60_000), waitMs: 0 } },`,
  },
  {
    breaks: "a new controller orders another certificate, and does not continue its predecessor's order",
    file: 'src/certificates/acme-order.ts',
    text: 'if (this.#order.url === undefined) await this.#create(account)',
    instead: 'await this.#create(account)',
  },
  {
    breaks: 'the sealed key of a certificate has no associated data',
    file: 'src/security/sealed-key.ts',
    text: 'export class KeySealer {',
    instead: `for (const create of [createCipheriv, createDecipheriv])
  Object.getPrototypeOf(create(CIPHER, Buffer.alloc(32), Buffer.alloc(12))).setAAD = function () { return this }
export class KeySealer {`,
  },
  {
    breaks: 'certificates that follow each other quickly do not wait longer',
    file: 'src/certificates/acme/schedule.ts',
    text: 'backoffMs(streak - 1,',
    instead: 'backoffMs(0,',
  },
]
