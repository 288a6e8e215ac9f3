/**
 * Installs, scales and updates the Helm chart, while a producer writes. `kubernetes.ts` says what is real.
 *
 * The tests build on each other, and run only with `--long`.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { guides, needsHelm } from '../../test/support/harness/guides.ts'
import { lastLines, runOrThrow, until } from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'
import { CHART, installKubernetes, Kubernetes, PATIENCE_MS, PATIENT } from './kubernetes.ts'

const missing = await installKubernetes()
if (missing) process.stderr.write(`SKIPPED: ${missing}\n`)

const guide = await readFile(join(root, 'docs/guides/kubernetes.md'), 'utf8')
let kube: Kubernetes

const pathOf = (kind: string) => `/api/v1/namespaces/${kube.namespace}/${kind}`
const release = async () => JSON.parse(await kube.helm('status', 'loggerhead', '--output=json'))
const uids = () => kube.pods.map(({ pod }) => pod.metadata.uid)
const readyCount = () => kube.pods.filter(({ isReady }) => isReady).length
const brokerIds = async (...args: string[]) => (await kube.brokers(...args)).map(({ id }) => id)
const lastCheck = () =>
  lastLines(kube.kubelet.started.findLast(({ pod }) => pod.metadata.name.includes('check'))!.logFile)

/** Runs `story` under load. Expects that all topics then have each of their records once. */
async function losesNothing(topic: string, story: () => Promise<unknown>): Promise<void> {
  await kube.underLoad(topic, story)
  expect(await kube.countRecords()).toMatchObject({ lost: 0, duplicated: 0 })
}

/** Expects that each broker that becomes ready in this test is in sync by then. Returns their names. */
function watchReadiness(): string[] {
  const names: string[] = []
  kube.kubelet.onReady = async name => {
    const id = Number(name.split('-')[1])
    // The broker itself might answer only when it has caught up.
    const other = kube.pods.find(({ isReady }) => isReady)!.pod.metadata.name
    const topics = JSON.parse(
      await kube.exec(other, 'topic', 'describe', 'growing', '--json', '--timeout=120'),
    )
    const own = (topics[0].partitions as { replicas: number[]; inSync: number[] }[]).filter(
      ({ replicas }) => replicas.includes(id) && replicas.length === 3,
    )
    expect(own.filter(({ inSync }) => !inSync.includes(id))).toEqual([])
    names.push(name)
  }
  onTestFinished(() => {
    kube.kubelet.onReady = async () => {}
  })
  return names
}

const createSecret = (name: string, stringData: object) =>
  kube.server.call('POST', pathOf('secrets'), { metadata: { name }, stringData })

/** Creates a Secret with a certificate for the names in the guide, which is its own authority. */
async function createCertificate(name: string): Promise<void> {
  const [key, certificate] = [join(kube.folder, 'key.pem'), join(kube.folder, 'certificate.pem')]
  const names = /^(\S+NAMESPACE\S+\n)+/m.exec(guide)![0].replaceAll('NAMESPACE', kube.namespace)
  const hosts = `${names}*.example.com`.split('\n').map(name => `DNS:${name}`)
  await runOrThrow('openssl', [
    ...'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=loggerhead'.split(' '),
    ...['-addext', `subjectAltName=${hosts}`, '-keyout', key, '-out', certificate],
  ])
  const authority = await readFile(certificate, 'utf8')
  await createSecret(name, {
    'ca.crt': authority,
    'tls-combined.pem': (await readFile(key, 'utf8')) + authority,
  })
}

describe.skipIf(missing)('the Helm chart', { timeout: PATIENCE_MS }, () => {
  beforeAll(async () => {
    kube = await Kubernetes.start()
  }, PATIENCE_MS)
  afterAll(() => kube?.stop())
  afterEach(() => expect(kube.kubelet.findings.splice(0)).toEqual([]))

  test('starts three brokers with the command of the guide', async () => {
    await kube.enterNamespace('plain')
    const command = `${guides.find(needsHelm)!.program.trim()} --set=kv.enabled=true '${PATIENT}'`
    expect(await kube.run('sh', '-ec', command)).toMatchObject({ code: 0 })
    expect(await brokerIds()).toEqual([1, 2, 3])
  })

  test('serves clients of etcd through its Service, and names each pod as a member', async () => {
    const service = '--endpoints=loggerhead.plain.svc.cluster.local:2379'
    await kube.exec('loggerhead-2', 'kv', 'put', 'key', 'kept', service)
    const members = await kube.exec('loggerhead-2', 'kv', 'member', 'list', service)
    for (const id of [1, 2, 3])
      expect(members).toContain(`http://loggerhead-${id}.loggerhead-pods.plain.svc.cluster.local:2379`)
  })

  test('serves the schema registry through its Service', async () => {
    const service = '--schema-registry-url=http://loggerhead.plain.svc.cluster.local:8081'
    await kube.exec('loggerhead-2', 'schema', 'config', 'FULL', service)
    expect(await kube.exec('loggerhead-3', 'schema', 'config')).toContain('FULL')
  })

  test('grows to five brokers without a restart, and the new ones get partitions', async () => {
    const founders = uids()
    await losesNothing('growing', () => kube.grow(5))
    expect(uids().slice(0, 3)).toEqual(founders)
  })

  test('replaces one pod at a time for a new setting, each when the one before is in sync', async () => {
    const ready = watchReadiness()
    let fewestReady = readyCount()
    const timer = setInterval(() => {
      fewestReady = Math.min(fewestReady, readyCount())
    }, 50)
    onTestFinished(() => clearInterval(timer))
    await losesNothing('rolling', () => kube.upgrade('--set-json=settings={"log.retention.ms":86400000}'))
    expect(ready).toEqual([5, 4, 3, 2, 1].map(id => `loggerhead-${id}`))
    expect(fewestReady).toBe(4)
    expect(await kube.loggerhead('config', 'get', 'topic', 'rolling', 'retention.ms')).toContain('86400000')
  })

  test('fills the new volume of a founder that has lost its own, before the pod is ready', async () => {
    const ready = watchReadiness()
    await losesNothing('refilling', async () => {
      await kube.server.call('DELETE', pathOf('persistentvolumeclaims/data-loggerhead-1'))
      await kube.server.call('DELETE', pathOf('pods/loggerhead-1'))
      await until('the pod to be ready again', () => ready.length > 0, PATIENCE_MS / 2)
    })
    expect(await brokerIds()).toEqual([1, 2, 3, 4, 5])
  })

  test('refuses an upgrade and a rollback to fewer brokers, and names the remedy', async () => {
    const before = uids()
    const { version } = await release()
    await expect(kube.upgrade('--set=replicas=4')).rejects.toThrow('pre-upgrade hooks failed')
    expect(lastCheck()).toMatch(/First run: loggerhead cluster remove 5$/)
    await expect(kube.helm('rollback', 'loggerhead', '1')).rejects.toThrow('scale-down-check')
    expect(lastCheck()).toMatch(/First run: loggerhead cluster remove 4,5$/)
    // Helm may refuse all upgrades until another rollback has ended this one.
    await kube.helm('rollback', 'loggerhead', String(version))
    expect(uids()).toEqual(before)
  })

  test('stops a rollout with a wrong setting at the first pod, and can roll it back', async () => {
    const others = uids().slice(0, 4)
    const { version } = await release()
    await kube.upgrade('--set-json=settings={"num.partitions":"many"}', '--wait=false')
    const { findings } = kube.kubelet
    await until('the pod to fail', () => findings.length > 0, PATIENCE_MS / 2)
    // The check also counts a broker that is down.
    await expect(kube.upgrade('--set=replicas=4')).rejects.toThrow('pre-upgrade hooks failed')
    await kube.helm('rollback', 'loggerhead', String(version), '--wait')
    await until('five ready pods', () => readyCount() === 5, PATIENCE_MS / 2)
    expect(new Set(findings.splice(0))).toEqual(new Set(['loggerhead-5 has ended with 2']))
    expect(uids().slice(0, 4)).toEqual(others)
  })

  test('shrinks after loggerhead cluster remove, without a restart', async () => {
    const staying = uids().slice(0, 3)
    await losesNothing('shrinking', async () => {
      await kube.loggerhead('cluster', 'remove', '4,5', '--yes')
      await kube.upgrade('--set=replicas=3')
      await until('two pods to stop', () => kube.pods.length === 3, 90_000)
    })
    expect(uids()).toEqual(staying)
    expect(await brokerIds()).toEqual([1, 2, 3])
    await kube.loggerhead('cluster', 'health', '-e')
  })

  test('grows again with the old volume of a removed broker, once its removal is cancelled', async () => {
    await expect(kube.upgrade('--set=replicas=4')).rejects.toThrow('pre-upgrade hooks failed')
    expect(lastCheck()).toMatch(/First run: loggerhead cluster remove --cancel 4$/)
    await kube.loggerhead('cluster', 'remove', '--cancel', '4')
    await losesNothing('again', () => kube.grow(4))
  })

  test('keeps the volumes when it is uninstalled, and a new release has all data', async () => {
    await kube.helm('uninstall', 'loggerhead')
    await until('all pods to stop', () => kube.pods.length === 0, 120_000)
    await kube.helm('install', 'loggerhead', CHART, PATIENT, '--set=replicas=4,kv.enabled=true', '--wait')
    expect(await kube.countRecords()).toMatchObject({ lost: 0, duplicated: 0 })
    expect(await kube.exec('loggerhead-1', 'kv', 'get', 'key')).toContain('kept')
    await kube.helm('uninstall', 'loggerhead')
  })

  test('starts four brokers at once with the TLS and the logins of the guide, and all optional parts', async () => {
    await kube.enterNamespace('secured')
    await createCertificate('certificate')
    await createSecret('logins', { users: 'admin:secret', password: 'secret', 'cluster-secret': 'ours' })
    const [values] = /(?<=```yaml\n)tls:.*?(?=```)/s.exec(guide)!
    const more =
      'replicas=4,kv.enabled=true,existingSecret=logins,external.domain=example.com,networkPolicy.enabled=true'
    // `--wait` would wait for load balancers.
    const command = `echo '${values}' | helm install loggerhead ${CHART} -f - --set=${more} '${PATIENT}'`
    expect(await kube.run('sh', '-ec', command)).toMatchObject({ code: 0 })
    await until('four ready pods', () => readyCount() === 4 || kube.kubelet.findings[0], PATIENCE_MS / 2)
    await expect(kube.upgrade('--set=replicas=3')).rejects.toThrow('pre-upgrade hooks failed')
    expect(lastCheck()).toMatch(/First run: loggerhead cluster remove 4$/)
    for (const { logFile } of kube.pods)
      expect(await readFile(logFile, 'utf8')).not.toContain('certificate is for')
    const store = [
      '--endpoints=https://loggerhead.secured.svc.cluster.local:2379',
      '--cacert=/etc/loggerhead/tls/ca.crt',
    ]
    const put = (...login: string[]) => kube.exec('loggerhead-4', 'kv', 'put', 'a', 'b', ...store, ...login)
    await expect(put()).rejects.toThrow('user name is empty')
    expect(await put('--user=admin:secret')).toContain('OK')
  })

  test('refuses only to shrink while the check cannot log in', async () => {
    const blind = '--set-json=scaleDownCheck.env=[]'
    await expect(kube.upgrade(blind, '--set=replicas=3')).rejects.toThrow('pre-upgrade hooks failed')
    expect(lastCheck()).toContain('the brokers could not be listed')
    await kube.upgrade(blind, '--wait=false')
  })
})
