/**
 * Tests memory limits beyond 32 bits, up to the largest LONG, with which operators of Kafka say "no limit".
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { allSettings } from '../../src/services/catalogue.ts'
import { SERVICES } from '../../src/services/index.ts'
import { TierFixture } from '../support/fixtures/tier-fixture.ts'

const LONG_MAX = String(2n ** 63n - 1n)
const budgets = [...allSettings()]
  .filter(([name, { setting }]) => /\.(memory|cache|quota)\.bytes$/.test(name) && setting.parse(LONG_MAX))
  .flatMap(([name]) => [String(2 ** 32), LONG_MAX].map(value => [name, value] as const))

test.each(budgets)('a broker serves tiered records with %s=%s', (name, value) =>
  TierFixture.play(
    async fixture => {
      await fixture.createTopic('orders')
      await fixture.upload('orders', 'remote')
      expect(await fixture.consume('orders')).toEqual(['remote'])
    },
    { services: SERVICES, settings: { [name]: value } },
  ),
)
