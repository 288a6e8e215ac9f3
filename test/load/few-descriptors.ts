/**
 * Tests a broker with few file descriptors, and with more clients than it can accept.
 *
 * The broker must refuse clients without using much processor time. In this state, it must still be able to
 * begin new segments and to create topics. When file descriptors are free again, it must accept new clients.
 */
import { connect, type Socket } from 'node:net'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { batchOf, createTopic, produceOnce } from '../support/clients/partition-requests.ts'
import { RawClient } from '../support/clients/raw-client.ts'
import { sleep, until } from '../support/harness/process.ts'
import { measured, type Report } from '../support/harness/report.ts'
import { LoadedBroker, politeLine, say } from './loaded-broker.ts'
import { problemsOf } from './polite-client.ts'

const DESCRIPTORS = 256
const CLIENTS = 400
const KNOCK_MS = 10
/**
 * The maximum share of one processor core that the broker may use while it refuses clients. The polite
 * client, which sends a few requests at regular intervals, causes much less load than this. A busy loop would
 * take a whole core.
 */
const CPU_SHARE_MAX = 0.6

export async function fewDescriptors(isLong: boolean, report: Report): Promise<void> {
  const stretchMs = isLong ? 60_000 : 4_000
  const options = {
    under: ['sh', '-c', `ulimit -n ${DESCRIPTORS} && exec "$@"`, 'sh'],
    // With these settings, the client that measures response times writes about 1 MB per second. This fills
    // one segment per second.
    polite: {
      perSecond: 100,
      valueBytes: 10_000,
      configs: { 'segment.bytes': '1048576', 'retention.bytes': '8388608' },
    },
    settings: { 'log.retention.check.interval.ms': '1000', 'log.segment.delete.delay.ms': '1000' },
  }
  const problems = await LoadedBroker.load(options, async broker => {
    const { polite, watch, admin } = broker
    await sleep(1_500)
    const before = await polite.take()
    const crowd = new Crowd(broker.port)
    watch.restart()
    await sleep(500)
    const cpuBefore = watch.cpuSeconds
    const beganAt = performance.now()
    const found: string[] = []
    await sleep(stretchMs / 2)
    await createTopic(admin, 'late').catch(error => found.push(`without free descriptors: ${error.message}`))
    await produceOnce(admin, 'late', 0, batchOf(100)).then(
      ({ errorCode }) => errorCode !== 0 && found.push(`Produce to a new topic returns ${errorCode}`),
      error => found.push(`a new topic: ${error.message}`),
    )
    await sleep(stretchMs / 2)
    const cpuShare = (watch.cpuSeconds - cpuBefore) / ((performance.now() - beganAt) / 1_000)
    const during = await polite.take()
    const turnedAway = crowd.turnedAway
    crowd.disperse()
    say(`before: ${politeLine(before)}`)
    say(`full:   ${politeLine(during)}`)
    say(
      `${watch.descriptorsPeak} of ${DESCRIPTORS} descriptors, ${crowd.servedMax} clients at once, ${turnedAway} refused, ${Math.round(cpuShare * 100)} % of a core`,
    )
    found.push(...problemsOf(before), ...problemsOf(during))
    if (turnedAway === 0) found.push('no client was refused')
    if (cpuShare > CPU_SHARE_MAX)
      found.push(measured(`the broker uses ${Math.round(cpuShare * 100)} % of a core`))
    await until('a new client to be served', () => isServed(broker.port), 10_000)
    if ((await broker.metric('loggerhead_log_directory_offline')) > 0)
      found.push('the log directory is offline')
    found.push(...(await polite.finish()))
    return found
  })
  report.judge(
    `${DESCRIPTORS} descriptors, ${CLIENTS} clients: no crash, logs continue, new clients are accepted later`,
    problems,
  )
}

async function isServed(port: number): Promise<boolean> {
  const client = await RawClient.connect(port).catch(() => undefined)
  const answer = await client?.request(ApiVersions, 0, {}).catch(() => undefined)
  await client?.close()
  return answer !== undefined
}

/** Clients that connect again whenever the broker refuses them. */
class Crowd {
  readonly #port: number
  readonly #sockets = new Set<Socket>()
  #isOver = false
  #served = 0
  servedMax = 0
  turnedAway = 0

  constructor(port: number) {
    this.#port = port
    for (let index = 0; index < CLIENTS; index++) this.#come()
  }

  disperse(): void {
    this.#isOver = true
    for (const socket of this.#sockets) socket.destroy()
  }

  #come(): void {
    const socket = connect({ port: this.#port, host: '127.0.0.1' })
    this.#sockets.add(socket)
    let isServed = false
    socket.on('connect', () => {
      isServed = true
      this.servedMax = Math.max(this.servedMax, ++this.#served)
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      this.#sockets.delete(socket)
      if (isServed) this.#served--
      if (this.#isOver) return
      this.turnedAway++
      setTimeout(() => this.#isOver || this.#come(), KNOCK_MS * CLIENTS * Math.random())
    })
    socket.resume()
  }
}
