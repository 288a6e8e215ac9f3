/**
 * Runs attacks on a broker: `node test/attack/run.ts [--only WORDS] [--frames N] [--seed N]`.
 *
 * The broker runs in a separate process, and the attacks use real sockets. During every attack, a worker
 * thread measures the broker's memory and event loop. A client that sends only valid requests checks that the
 * broker still serves others. One of the attacks sends damaged frames. `--frames` sets their number, which is
 * 10,000 by default.
 *
 * The last line of the output is `N passed, N failed`.
 */

import { currentBuild } from '../../scripts/current-build.ts'
import { findDefects } from '../support/checkers/log-defects.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { startSuite } from '../support/harness/suite.ts'
import { AttackRunner, shown } from './attack.ts'
import { amounts, createAndDeleteGroups, openSessions } from './attacks/amounts.ts'
import { batches, HEAVIEST } from './attacks/batches.ts'
import { oddConsoleRequests, webConsole } from './attacks/console.ts'
import { amplify, decoding } from './attacks/decoding.ts'
import { exportAttacks, warmUpExports } from './attacks/exports.ts'
import { defaultListeners, exposure } from './attacks/exposure.ts'
import { dripFrames, framing } from './attacks/framing.ts'
import { dripHttp, http } from './attacks/http.ts'
import { fillStore, keyValueStore } from './attacks/key-value-store.ts'
import { dripLogins, logins } from './attacks/logins.ts'
import { names } from './attacks/names.ts'
import { oddServiceRequests, services } from './attacks/services.ts'
import { tls } from './attacks/tls.ts'
import { socketFuzz } from './socket-fuzz.ts'
import { Target } from './target.ts'
import { Watch } from './watch.ts'

const suite = startSuite({
  frames: { type: 'string', default: '10000' },
})
const { values, seed, report } = suite
const attacks = [
  framing,
  decoding,
  batches,
  names,
  amounts,
  http,
  webConsole,
  logins,
  tls,
  keyValueStore,
  exportAttacks,
  services,
].flat()
const chosen = suite.select([
  ...[...attacks, ...exposure].map(({ name }) => name),
  'bytes that drip',
  'broken frames',
  'default listeners',
])
const isWanted = (name: string) => chosen.includes(name)
currentBuild()
const began = performance.now()
console.log(`attacks, seed ${seed}`)

const random = new SeededRandom(seed)
const target = await Target.start(random)
const watch = await Watch.start(target)
// Warms up the broker with requests of every API, and with the attacks that need the most memory. Otherwise
// the memory for compiled code, pools and buffers would be attributed to the first attack that needs it.
const WARM_UP_FRAMES = 10_000
await socketFuzz(target, random.fork('warm up'), WARM_UP_FRAMES)
await amplify(target, [29_900])
for (const { name, play } of batches) if (name === HEAVIEST) await play(target)
// The storage engine for consumer groups has its own buffers, which reach their full size after 20,000
// groups.
await createAndDeleteGroups(target, 20_000)
// The broker keeps the memory of fetch sessions for two minutes.
await openSessions(6)(target)
await fillStore(target)
await oddConsoleRequests(target)
await warmUpExports(target)
await oddServiceRequests(target)
await target.createTopics()
await target.collectGarbage()
const { rssBytes } = await watch.take()
console.log(`after the warm-up the broker uses ${Math.round(rssBytes / 2 ** 20)} MiB`)
const runner = new AttackRunner(target, watch, report, rssBytes)

const drips = isWanted('bytes that drip')
  ? [await dripFrames(target), await dripHttp(target), await dripLogins(target)]
  : []
for (const attack of attacks) {
  if (isWanted(attack.name)) await runner.play(attack)
}
if (isWanted('broken frames')) {
  const frames = Number(values.frames)
  await runner.play({
    name: `${frames} broken frames`,
    play: async () => (await socketFuzz(target, random.fork('frames'), frames)).problems,
  })
}
for (const [index, finish] of drips.entries()) {
  const name = `${['requests', 'HTTP requests', 'logins'][index]} that arrive byte by byte, many at once`
  await runner.play({ name, play: finish })
}
for (const attack of exposure) if (isWanted(attack.name)) await runner.play(attack)
if (isWanted('default listeners')) {
  const problems = await defaultListeners()
  const name = 'without settings only this machine can reach the broker'
  if (problems) report.judge(name, problems)
  else report.skip(name, 'port 9092 or 9644 is taken')
}
const last = await watch.stop()
report.judge(`the polite client can read everything that it wrote (${shown(last, rssBytes)})`, last.problems)
report.judge('the log shows no defect', findDefects(target.log()))
await target.remove()
console.log(`in ${Math.round((performance.now() - began) / 1_000)} s, seed ${seed}`)
process.exit(suite.finish())
