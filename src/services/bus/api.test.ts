import { expect, test } from 'vitest'
import { BusFixture } from '../../../test/support/fixtures/bus-fixture.ts'

test('an unknown path names the document that lists the routes', () =>
  BusFixture.play(async fixture => {
    const { status, json } = await fixture.fetch('GET /events/v1/nothing')
    expect([status, json.error]).toEqual([404, 'NOT_FOUND'])
    expect(json.message).toContain('/events/v1/openapi.json')
  }))

test('everybody gets the OpenAPI document at both paths, and all its references lead somewhere', () =>
  BusFixture.play(
    async fixture => {
      const { text, json } = await fixture.as('nobody').fetch('GET /openapi.json')
      expect((await fixture.fetch('GET /events/v1/openapi.json')).text).toBe(text)
      expect(json.paths['/topics/{topic}'].post.parameters).toMatchObject([
        { name: 'topic', in: 'path', required: true },
        { name: 'key', in: 'query', required: false },
        { name: 'partition', schema: { type: 'integer' } },
        { name: 'Idempotency-Key', in: 'header' },
      ])
      for (const [, target] of text.matchAll(/"\$ref":"#\/([^"]*)"/g))
        expect(json).toHaveProperty(target!.split('/'))
    },
    { users: {} },
  ))
