/** Renders the Helm chart without Kubernetes. `chart.test.ts` runs it, but only with `--long`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseAllDocuments } from 'yaml'
import manifest from '../../package.json' with { type: 'json' }
import { createBroker } from '../../src/index.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { run, runOrThrow } from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'
import { CHART, installHelm } from './kubernetes.ts'

const missing = await installHelm()
if (missing) process.stderr.write(`SKIPPED: ${missing}\n`)

const EVERYTHING =
  'backup.enabled=true,backup.existingClaim=vault,tls.existingSecret=tls,external.domain=example.com,external.loadBalancerSourceRanges={10.0.0.0/8},networkPolicy.enabled=true,serviceMonitor.enabled=true,kv.enabled=true,events.enabled=true,s3.enabled=true,volumes.enabled=true,files.enabled=true'

const helm = (...args: string[]) => runOrThrow('helm', [...args, '--kube-version=1.28.0'], { cwd: root })
const statefulSet = (values: string) =>
  helm('template', 'loggerhead', CHART, '--show-only=templates/statefulset.yaml', `--set=${values}`)

describe.skipIf(missing)('the templates of the Helm chart', () => {
  test.each(['replicas=3', EVERYTHING])("pass Helm's linter with %s", async values => {
    expect(await helm('lint', CHART, '--strict', `--set=${values}`)).toContain('0 chart(s) failed')
  })

  test('turn the console off where a network policy keeps clients out, unless the user wants it', async () => {
    const policy = 'networkPolicy.enabled=true,networkPolicy.clients[0].podSelector.matchLabels.app=shop'
    expect(await statefulSet('networkPolicy.enabled=true')).not.toContain('console.enable')
    expect(await statefulSet(policy)).toContain('console.enable=false')
    for (const wish of ['console.enabled=true', String.raw`settings.loggerhead\.console\.enable=true`]) {
      const wanted = await statefulSet(`${policy},${wish}`)
      expect(wanted.match(/console.enable=\w+/g)).toEqual(['console.enable=true'])
    }
  })

  test.each(['kv', 'schemas', 'console'])('switch %s off, which a broker serves by default', async name => {
    expect(await statefulSet(`${name}.enabled=false`)).toContain(`loggerhead.${name}.enable=false`)
    expect(await statefulSet(`${name}.enabled=true`)).not.toContain(`loggerhead.${name}.enable=false`)
  })

  test.each([
    'backup.enabled=true,backup.existingClaim=vault',
    'external.domain=example.com,external.loadBalancerSourceRanges={10.0.0.0/8},kv.enabled=true,events.enabled=true,s3.enabled=true,volumes.enabled=true,files.enabled=true',
  ])('give a broker only settings that it knows and accepts, with %s', async values => {
    const variables: Record<string, string> = { POD_INDEX: '4', POD_NAME: 'loggerhead-4', NODE_NAME: 'a.b' }
    const text = (await statefulSet(values)).replaceAll(/\$\((\w+)\)/g, (_, name) => variables[name]!)
    const args = [join(root, 'bin/loggerhead.js'), 'config', ...text.match(/(?<=- ")--set=.*(?=")/g)!]
    const env = { ...process.env, LOGGERHEAD_CLUSTER_SECRET: 'secret' }
    const { code, stdout, stderr } = await run(process.execPath, args, { env })
    expect(code, stderr).toBe(0)
    expect(stderr).not.toMatch(/unknown|effect/)
    expect(stdout).toMatch(/^node.id=4 /m)
    expect(stdout).toContain('CLIENT:PLAINTEXT')
  })

  test('let an authority reach the port for challenges of each pod, if the settings name one', async () => {
    const render = (values: string) => helm('template', 'loggerhead', CHART, `--set=${EVERYTHING}${values}`)
    expect(await render('')).not.toContain('acme')
    const text = await render(String.raw`,settings.loggerhead\.acme\.http\.port=8080`)
    expect(text.match(/port: 80, targetPort: 8080 /g)).toHaveLength(3)
    expect(text).toContain('- ports: [{ port: 8080 }]')
  })

  test('describe the same pods for any number of them, so that scaling restarts none', async () => {
    const values = `${EVERYTHING},backup.brokers={1,2,3}`
    const [three, five] = [await statefulSet(values), await statefulSet(`${values},replicas=5`)]
    expect(five).toBe(three.replace('replicas: 3', 'replicas: 5'))
  })

  test('give a cluster that admits everyone no load balancer that is open to everyone', async () => {
    const render = (...values: string[]) => statefulSet(['external.domain=example.com', ...values].join())
    const map = (text: string) => String.raw`settings.listener\.security\.protocol\.map=${text}`
    const certificates = (mode: string) => String.raw`settings.ssl\.client\.auth=${mode}`
    for (const values of [
      [],
      ['tls.enabled=true'],
      ['tls.enabled=true', certificates('requested')],
      [certificates('required')],
      [map(String.raw`CLIENT:SASL_SSL\,EXTERNAL:SSL`)],
    ])
      await expect(render(...values)).rejects.toThrow('external.loadBalancerSourceRanges')
    for (const values of [
      ['external.loadBalancerSourceRanges={10.0.0.0/8}'],
      ['tls.enabled=true', certificates('required')],
      [map(String.raw`CLIENT:SSL\,EXTERNAL:SASL_SSL`)],
    ])
      expect(await render(...values)).toContain('EXTERNAL://:9094')
  })

  test('open the port of the key-value store only on request', async () => {
    const render = (values: string) => helm('template', 'loggerhead', CHART, `--set=${values}`)
    expect(await render(EVERYTHING.replace('kv.enabled=true,', ''))).not.toContain('2379')
    expect(await render(EVERYTHING)).toContain('loggerhead.kv.listeners=https://:2379')
    expect(await render('kv.enabled=true')).toContain('name: kv, port: 2379')
  })

  test.each([
    ['tls.enabled=false', 'HTTP'],
    ['tls.enabled=true', 'HTTPS'],
    ['tls.existingSecret=tls', 'HTTPS'],
    [String.raw`tls.enabled=true,settings.loggerhead\.http\.tls\.enable=false`, 'HTTP'],
    [String.raw`settings.loggerhead\.http\.tls\.enable=true`, 'HTTPS'],
  ])('probe a broker with the scheme of its port, with %s', async (values, scheme) => {
    expect((await statefulSet(values)).match(/(?<=scheme: )\w+/g)).toEqual([scheme, scheme, scheme])
  })

  test('never let Prometheus scrape a port with TLS without verifying it', async () => {
    const values = 'tls.enabled=true,serviceMonitor.enabled=true'
    await expect(statefulSet(values)).rejects.toThrow('serviceMonitor needs tls.authoritySecret')
    const text = await helm('template', 'loggerhead', CHART, `--set=${values},tls.authoritySecret=ours`)
    expect(text).toMatch(/scheme: https\s+tlsConfig:.*name: ours\s+key: ca.crt/s)
  })

  test('mount a declaration that a broker can read, and restart the pods when it changes', async () => {
    const folder = await temporaryFolder()
    const render = async (declaration: unknown) => {
      const apply = { declaration, files: { 'order.avsc': '"string"' }, existingSecret: 'passwords' }
      writeFileSync(join(folder, 'values.json'), JSON.stringify({ apply }))
      const text = await helm('template', 'loggerhead', CHART, '--values', join(folder, 'values.json'))
      const objects = parseAllDocuments(text).map(document => document.toJS())
      const { data, metadata } = objects.find(one => one.metadata.name === 'loggerhead-apply')
      for (const name of Object.keys(data)) writeFileSync(join(folder, name), data[name])
      const { template } = objects.find(one => one.kind === 'StatefulSet').spec
      expect(template.spec.volumes).toContainEqual({ name: 'apply', configMap: { name: metadata.name } })
      expect(template.spec.volumes).toContainEqual({ name: 'passwords', secret: { secretName: 'passwords' } })
      const [{ args, volumeMounts }] = template.spec.containers
      const { mountPath } = volumeMounts.find(({ name }: { name: string }) => name === 'apply')
      expect(args).toContain(`--set=loggerhead.apply.file=${mountPath}/cluster.yaml`)
      await using broker = await createBroker({ apply: join(folder, 'cluster.yaml') })
      const topics = broker.topics().map(({ name, config }) => [name, config])
      return { topics: Object.fromEntries(topics), annotations: template.metadata.annotations }
    }
    const asText = await render('topics:\n  007:\n    schemas: { value: { file: order.avsc } }\n')
    expect(asText.topics).toHaveProperty(['007'])
    const asMap = await render({ topics: { a: null, b: { config: { 'retention.ms': 2_592_000_000 } } } })
    expect(asMap.topics).toEqual({ a: {}, b: { 'retention.ms': '2592000000' } })
    expect(asMap.annotations).not.toEqual(asText.annotations)
    expect(await statefulSet('replicas=3')).not.toContain('apply')
  })

  describe('with backups', () => {
    const BACKUP = 'backup.enabled=true,backup.existingClaim=vault,backup.brokers={1,3}'
    const render = async (values: string) =>
      parseAllDocuments(await helm('template', 'loggerhead', CHART, `--set=${values}`)).map(one => one.toJS())
    const claimsOf = ({ volumes }: { volumes: { persistentVolumeClaim?: { claimName: string } }[] }) =>
      volumes.flatMap(one => one.persistentVolumeClaim?.claimName ?? [])

    test('run a CronJob beside each chosen broker, which expects its backups', async () => {
      const jobs = (await render(BACKUP)).filter(({ kind }) => kind === 'CronJob')
      expect(jobs.map(({ metadata }) => metadata.name)).toEqual(['loggerhead-bk-1', 'loggerhead-bk-3'])
      const pod = jobs[1].spec.jobTemplate.spec.template.spec
      expect(claimsOf(pod)).toEqual(['data-loggerhead-3', 'vault'])
      expect(JSON.stringify(pod.affinity)).toContain('"statefulset.kubernetes.io/pod-name":"loggerhead-3"')
      expect(pod.containers[0].args.join(' ')).toBe(
        'backup /backups --keep=7 --data=/var/lib/loggerhead/data',
      )
      expect(await statefulSet(BACKUP)).toContain('--set=loggerhead.backup.brokers=1,3')
    })

    test('restore into new claims while neither brokers nor backups run', async () => {
      const retention = String.raw`backup.expired=keep,settings.log\.retention\.ms=86400000`
      const all = await render(`${BACKUP},backup.restore=broker-1,backup.partial=true,${retention}`)
      const named = (name: string) => all.find(({ metadata }) => metadata.name === name)
      expect(all.find(({ kind }) => kind === 'StatefulSet').spec.replicas).toBe(0)
      expect(named('loggerhead-bk-1')).toBeUndefined()
      expect(named('data-loggerhead-3').metadata.annotations).toEqual({ 'helm.sh/resource-policy': 'keep' })
      const pod = named('loggerhead-restore-3').spec.template.spec
      expect(claimsOf(pod)).toEqual(['data-loggerhead-3', 'vault'])
      const args = [
        '/backups/broker-1',
        '--set=node.id=3',
        '--expired=keep',
        '--partial',
        '--set=log.retention.ms=86400000',
      ]
      expect(pod.containers[0].args).toEqual(expect.arrayContaining(args))
    })

    test('refuse to leave out so many brokers that a partition may be in no backup', async () => {
      const fewer = String.raw`settings.default\.replication\.factor=1`
      for (const values of [`${BACKUP},replicas=5`, `${BACKUP},${fewer}`])
        await expect(render(values)).rejects.toThrow('would be in no backup')
      const jobs = (await render(`${BACKUP},replicas=4`)).filter(({ kind }) => kind === 'CronJob')
      expect(jobs).toHaveLength(2)
    })

    test('refuse a missing claim, and a broker that does not exist', async () => {
      await expect(render('backup.enabled=true')).rejects.toThrow('backup.existingClaim')
      await expect(render(`${BACKUP},backup.brokers={4}`)).rejects.toThrow('backup.brokers has 4')
    })
  })

  test('use the image of this version', async () => {
    expect(await statefulSet('replicas=3')).toContain(`image: "loggerhead:${manifest.version}"`)
  })

  test('refuse fewer than three brokers, and a value that they do not know', async () => {
    await expect(statefulSet('replicas=2')).rejects.toThrow(/schema.*replicas/s)
    await expect(statefulSet('replicaCount=5')).rejects.toThrow(/schema.*replicaCount/s)
  })
})
