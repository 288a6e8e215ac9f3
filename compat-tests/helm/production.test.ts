/**
 * Follows the production guide with Helm and kubectl. `kubernetes.ts` says what is real. There is no
 * Prometheus Operator, so this file turns the ServiceMonitor into a job. It runs only with `--long`.
 */
import { mkdir, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { describe, expect } from 'vitest'
import { lastLines, runOrThrow } from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'
import { fileOf, HOSTS } from '../production/page.ts'
import { followProductionGuide } from '../production/scenario.ts'
import { installProgram } from '../support/conda.ts'
import { installKubernetes, Kubernetes, PATIENCE_MS } from './kubernetes.ts'

const missing = (await installKubernetes()) ?? (await installProgram('kubectl', 'kubernetes-client=1.34.3'))
if (missing) process.stderr.write(`SKIPPED: ${missing}\n`)

const NAMESPACE = 'production'
const hostOf = (id: number) => `loggerhead-${id}.loggerhead-pods.${NAMESPACE}.svc.cluster.local`

interface SecretKey {
  readonly name: string
  readonly key: string
}

interface Endpoint {
  readonly scheme: string
  readonly tlsConfig: { serverName: string; ca: { secret: SecretKey } }
  readonly basicAuth: { username: SecretKey; password: SecretKey }
}

describe.skipIf(missing)('going to production with Helm', () => {
  followProductionGuide(async () => {
    const kube = await Kubernetes.start()
    await kube.enterNamespace(NAMESPACE)
    await defineServiceMonitors(kube)
    const folder = join(kube.machine.volumes, 'workstation')
    await mkdir(folder)
    const bin = await wrapKubectl(kube)
    const network = await kube.machine.newNetwork()
    const mounts: Record<string, string> = { '/work': folder }
    const run = (commands: string) =>
      runOrThrow('sh', ['-ec', commands], {
        cwd: folder,
        env: { ...kube.env, PATH: `${bin}${delimiter}${process.env.PATH}` },
        timeoutMs: PATIENCE_MS,
      })
    return {
      heading: 'With Helm',
      workstation: {
        folder,
        commandIn: command => kube.machine.commandIn({ network, mounts, user: '0:0', env: {} }, command),
      },
      hostOf,
      scrapeJob: () => scrapeJobOf(kube),
      async configure() {
        await symlink(join(root, 'docker'), join(folder, 'docker'))
        for (const name of ['values.yaml', 'backups.yaml']) await writeFile(join(folder, name), fileOf(name))
      },
      async run(commands) {
        const output = await run(commands)
        const backups = kube.kubelet.started.find(({ options }) => options.mounts['/backups'])
        if (backups) mounts['/var/backups/loggerhead'] = backups.options.mounts['/backups']!
        expect(kube.kubelet.findings).toEqual([])
        return output
      },
      async destroyDisk() {
        const pod = kube.pods[1]!
        await kube.kubelet.crash(pod)
        const disk = pod.options.mounts['/var/lib/loggerhead']!
        for (const name of await readdir(disk)) await rm(join(disk, name), { recursive: true })
        await run('kubectl wait pod/loggerhead-2 --for=condition=Ready=false')
      },
      logs: async () =>
        kube.kubelet.started.map(({ logFile }) => `${logFile}\n${lastLines(logFile)}`).join('\n'),
      close: () => kube.stop(),
    }
  })
})

/** Returns a folder with a `kubectl` whose `exec` enters a container without a kubelet. */
async function wrapKubectl(kube: Kubernetes): Promise<string> {
  const bin = join(kube.folder, 'bin')
  await mkdir(bin)
  const save = (name: string, script: string) =>
    writeFile(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  const real = (await runOrThrow('sh', ['-c', 'command -v kubectl'])).trim()
  await save(
    'kubectl',
    `if [ "$1" = exec ]; then pod=$2; shift 3; exec "${bin}/$pod" "$@"; fi
    exec "${real}" --namespace=${NAMESPACE} --cache-dir="${bin}/cache" "$@"`,
  )
  kube.kubelet.onReady = name => {
    const { options } = kube.pods.find(({ pod }) => pod.metadata.name === name)!
    const words = kube.machine.commandIn(options, []).flat()
    return save(name, `exec ${words.map(word => `'${word.replaceAll("'", `'\\''`)}'`).join(' ')} "$@"`)
  }
  return bin
}

function defineServiceMonitors(kube: Kubernetes): Promise<unknown> {
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } }
  return kube.server.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'servicemonitors.monitoring.coreos.com' },
    spec: {
      group: 'monitoring.coreos.com',
      scope: 'Namespaced',
      names: { kind: 'ServiceMonitor', plural: 'servicemonitors' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  })
}

/** Returns the configuration of Prometheus that the ServiceMonitor of the release stands for. */
async function scrapeJobOf({ server }: Kubernetes): Promise<string> {
  const path = `/apis/monitoring.coreos.com/v1/namespaces/${NAMESPACE}/servicemonitors/loggerhead`
  const { spec } = await server.call<{ spec: { endpoints: [Endpoint] } }>('GET', path)
  const [{ scheme, tlsConfig, basicAuth }] = spec.endpoints
  const read = async ({ name, key }: SecretKey) =>
    atob((await server.call('GET', `/api/v1/namespaces/${NAMESPACE}/secrets/${name}`)).data![key]!)
  const job = {
    job_name: 'loggerhead',
    scheme,
    tls_config: { server_name: tlsConfig.serverName, ca_file: 'ca.pem' },
    basic_auth: { username: await read(basicAuth.username), password: await read(basicAuth.password) },
    static_configs: [{ targets: HOSTS.map(id => `${hostOf(id)}:9644`) }],
  }
  expect(await read(tlsConfig.ca.secret)).toContain('BEGIN CERTIFICATE')
  return fileOf('prometheus.yaml').replace(/^scrape_configs:.*/ms, `scrape_configs: [${JSON.stringify(job)}]`)
}
