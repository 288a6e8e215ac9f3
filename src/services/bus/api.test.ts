import { expect, test } from 'vitest'
import { BusScene } from '../../../test/support/bus-scene.ts'

test('an unknown path names the document that lists the routes', () =>
  BusScene.play(async scene => {
    const { status, json } = await scene.fetch('GET /events/v1/nothing')
    expect([status, json.error]).toEqual([404, 'NOT_FOUND'])
    expect(json.message).toContain('/events/v1/openapi.json')
  }))
