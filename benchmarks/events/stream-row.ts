/** The row in which many clients follow one topic with Server-Sent Events. */
import { connect, type Socket } from 'node:net'
import { freePort, sleep } from '../../test/support/harness/process.ts'
import type { Broker } from '../brokers.ts'
import { load, type Target } from '../load.ts'
import { atMost, finding } from '../rounds.ts'
import { newName, type Row } from './bench.ts'
import { Arrivals, MARK, writeEvents } from './source.ts'

const EVENTS_PER_SECOND = 100
const buffer = Buffer.alloc(65_536)

/**
 * Opens a stream, and calls `onEvent` with the number of each event. It only counts marks: a client that
 * parsed HTTP would need more CPU time than the server.
 */
function follow(address: string, path: string, onEvent: (number: number) => void): Promise<Socket> {
  const { hostname: host, port } = new URL(`http://${address}`)
  const mark = MARK.charCodeAt(0)
  let events = 0
  let isOpen = false
  return new Promise((resolve, reject) => {
    const callback = (length: number) => {
      const bytes = buffer.subarray(0, length)
      if (!isOpen && bytes.includes('HTTP/1.1 200')) resolve(socket)
      else if (!isOpen) reject(new Error(`${path}: ${bytes}`))
      isOpen = true
      for (let at = bytes.indexOf(mark); at >= 0; at = bytes.indexOf(mark, at + 1)) onEvent(events++)
      return true
    }
    const socket = connect({ host, port: Number(port), onread: { buffer, callback } }).on('error', reject)
    socket.write(`GET ${path} HTTP/1.1\r\nHost: ${address}\r\nAccept: text/event-stream\r\n\r\n`)
  })
}

/** An event has arrived when the last stream has it. */
async function measure(side: Target & { broker: Broker }, topic: string, streams: number, events: number) {
  const arrivals = new Arrivals(events)
  const missing = new Int32Array(events).fill(streams)
  const sockets: Socket[] = []
  const onEvent = (number: number) => --missing[number]! === 0 && arrivals.note(number)
  while (sockets.length < streams)
    sockets.push(await follow(side.address, `/events/v1/topics/${topic}/stream?from=latest`, onEvent))
  await sleep(200)
  const before = await load('usage', side)
  const { p99Ms } = await arrivals.measure(await writeEvents(side.broker, topic, events, EVENTS_PER_SECOND))
  const { cpuSeconds } = await load('usage', side)
  for (const socket of sockets) socket.destroy()
  await sleep(200)
  return { p99Ms, cpuMs: ((cpuSeconds - before.cpuSeconds) * 1_000) / events }
}

export const streams: Row = async bench => {
  const topic = newName()
  const port = await freePort()
  using relay = await bench.startRelay('streams', topic, `${port}`)
  await using bus = await bench.startBus()
  await bus.broker.createTopic(topic)
  const count = bench.scaled(1_000)
  const events = Math.ceil(1.5 * bench.options.seconds * EVENTS_PER_SECOND)
  const sides = [bus, { ...relay, address: `127.0.0.1:${port}` }]
  const samples = await bench.warmInTurn(sides, 1, side => measure(side, topic, count, events))
  const what = `${count.toLocaleString('en-US')} streams at ${EVENTS_PER_SECOND} events/s, against kafkajs and node:http`
  return [
    finding(what, 'p99 of the last stream in ms', samples, ({ p99Ms }) => p99Ms, atMost(1)),
    finding(what, 'CPU ms/event', samples, ({ cpuMs }) => cpuMs, atMost(1 / 2)),
  ]
}
