/**
 * Fails if an upgrade or a rollback would stop a broker that the cluster still knows, or run one that it has
 * removed. REPLICAS is the new number of pods, and NEXT_POD the host name of the first pod that would go.
 *
 * If the cluster does not answer, only a change that takes that pod away fails. Any other may be the repair.
 */
import { spawnSync } from 'node:child_process'
import { lookup } from 'node:dns/promises'

const { REPLICAS, NEXT_POD } = process.env
const args = ['cluster', 'info', '--json', ...process.argv.slice(1)]
const { status, stdout } = spawnSync('loggerhead', args, { stdio: ['ignore', 'pipe', 'inherit'] })

if (status === 0) {
  const { brokers, removed = [] } = JSON.parse(stdout)
  const ids = brokers.map(({ id }) => id)
  const surplus = ids.filter(id => id > Number(REPLICAS))
  if (surplus.length > 0)
    refuse(`the cluster has more brokers. First run: loggerhead cluster remove ${surplus}`)
  const barred = removed.filter(id => id <= Number(REPLICAS))
  if (barred.length > 0)
    refuse(`a removed broker never becomes ready. First run: loggerhead cluster remove --cancel ${barred}`)
} else if (await lookup(NEXT_POD).catch(({ code }) => code !== 'ENOTFOUND')) {
  refuse('the brokers could not be listed. Repair the cluster first, or set scaleDownCheck.env')
}

function refuse(reason) {
  console.error(`replicas cannot be ${REPLICAS}, because ${reason}`)
  process.exitCode = 1
}
