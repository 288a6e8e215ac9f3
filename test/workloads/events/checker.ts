/**
 * Judges the history of the event bus. Pure.
 *
 * Delivery is at least once, so a sink may get an event again at any time, also from an owner that has been
 * replaced. Order therefore means that no event arrives before the earlier ones of its partition are done.
 */
import { type Change, type EventHistory, SUBSCRIPTIONS, type SubscriptionKind } from './history.ts'

export const eventPromises = {
  published: 'events: an acknowledged event is at its offset, and a repeated publish is stored once',
  streams: 'events: a stream has no gap and no repeat, on whichever broker it resumes',
  delivered: 'events: each acknowledged, matching event reaches the sink or the dead letters',
  requests: 'events: a sink gets only matching events of the log, signed, and each with one id of its own',
  order: 'events: an ordered subscription sends no event before the earlier ones are done',
  mirror: 'events: a mirror equals its prefix, and has each change once',
  errors: 'events: clients get only errors that they can handle',
} as const

export type EventVerdict = Record<keyof typeof eventPromises, string[]>

/**
 * Returns the violations of each promise. If another client compacts the store, a mirror may have to copy
 * again, and then repeats the last change of each key.
 */
export function checkEvents(history: EventHistory, { mayCopyAgain = false } = {}): EventVerdict {
  return {
    published: findMisplaced(history),
    streams: history.streams.flatMap(({ events }, index) =>
      findStreamFaults(events, history).map(fault => `stream ${index} ${fault}`),
    ),
    delivered: SUBSCRIPTIONS.flatMap(kind => findLost(kind, history)),
    requests: SUBSCRIPTIONS.flatMap(kind => findWrongRequests(kind, history)),
    order: findOvertaken(history),
    mirror: findMirrorFaults(history, mayCopyAgain),
    errors: history.errors,
  }
}

function findMisplaced({ publishes, log }: EventHistory): string[] {
  const stored = Map.groupBy(log, ({ event }) => event)
  return publishes.flatMap(({ event, place }) => {
    const places = (stored.get(event) ?? []).map(({ partition, offset }) => `${partition}:${offset}`)
    if (places.length > 1) return `event ${event} is stored at ${places.join(' and ')}`
    const promised = place && `${place.partition}:${place.offset}`
    return promised && promised !== places[0] ? `event ${event} is not at its offset ${promised}` : []
  })
}

function findStreamFaults(events: readonly number[], { publishes, log }: EventHistory): string[] {
  const partitions = Map.groupBy(log, ({ partition }) => partition)
  const partitionOf = new Map(log.map(({ event, partition }) => [event, partition]))
  for (const event of events) {
    const next = partitions.get(partitionOf.get(event) ?? -1)?.shift()
    if (next?.event !== event) return [`has event ${event} in the place of ${next?.event ?? 'none'}`]
  }
  const seen = new Set(events)
  const missing = publishes.find(({ event, place }) => place && !seen.has(event))
  return missing ? [`lacks event ${missing.event}`] : []
}

function findLost(kind: SubscriptionKind, { publishes, subscriptions }: EventHistory): string[] {
  const { deliveries, letters } = subscriptions[kind]
  const done = new Set([...letters, ...deliveries.filter(one => one.isAccepted).map(one => one.event)])
  return publishes
    .filter(({ event, matches, place }) => place && matches && !done.has(event))
    .map(({ event }) => `${kind}: event ${event} has reached neither the sink nor the dead letters`)
}

function findWrongRequests(kind: SubscriptionKind, history: EventHistory): string[] {
  const { deliveries, letters } = history.subscriptions[kind]
  const wanted = new Set(matchingRecordsOf(history).map(({ event }) => event))
  const byEvent = Map.groupBy(deliveries, ({ event }) => event)
  const byId = Map.groupBy(deliveries, ({ webhookId }) => webhookId)
  const faults = [
    ...[...byEvent.keys(), ...letters].filter(one => !wanted.has(one)).map(one => `${one} is not wanted`),
    ...deliveries.filter(({ isSigned }) => !isSigned).map(({ event }) => `${event} has a wrong signature`),
    ...[...byEvent]
      .filter(([, all]) => byId.get(all[0]!.webhookId)!.length !== all.length)
      .map(([event]) => `${event} has no id of its own`),
  ]
  return faults.map(fault => `${kind}: event ${fault}`)
}

function findOvertaken(history: EventHistory): string[] {
  const { deliveries, letters } = history.subscriptions.ordered
  const earlier = new Map<number, number>()
  const done = new Set(letters)
  for (const records of Map.groupBy(matchingRecordsOf(history), ({ partition }) => partition).values()) {
    // The history does not say when a dead letter was written, so nothing needs to wait for one.
    let last: number | undefined
    for (const { event } of records) {
      if (last !== undefined) earlier.set(event, last)
      if (!done.has(event)) last = event
    }
  }
  return deliveries.flatMap(({ event, isAccepted }) => {
    const before = earlier.get(event)
    if (isAccepted) done.add(event)
    return before === undefined || done.has(before) ? [] : `event ${event} has overtaken event ${before}`
  })
}

function matchingRecordsOf({ publishes, log }: EventHistory) {
  const matching = new Set(publishes.filter(({ matches }) => matches).map(({ event }) => event))
  return log.filter(({ event }) => matching.has(event))
}

function findMirrorFaults({ keys, changes }: EventHistory, mayCopyAgain: boolean): string[] {
  const latest = new Map<string, Change>()
  const faults: string[] = []
  for (const change of changes) {
    const { key, revision } = change
    const before = latest.get(key)?.revision ?? 0
    if (revision < before || (revision === before && !mayCopyAgain))
      faults.push(`the mirror has revision ${revision} of ${key} after ${before}`)
    latest.set(key, change)
  }
  for (const key of new Set([...latest.keys(), ...Object.keys(keys)])) {
    const [mirrored, stored] = [latest.get(key)?.value ?? null, keys[key] ?? null]
    if (mirrored !== stored) faults.push(`${key} is ${stored} in the store, and ${mirrored} in the mirror`)
  }
  return faults
}
