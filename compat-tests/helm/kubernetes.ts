/**
 * A Kubernetes for the chart, as its tests and the benchmark use it. Helm, the API server and the controllers
 * are real, and so are the brokers. `kubelet.ts` stands in for the rest.
 *
 * The release is always called `loggerhead`. KUBE_LOGS names a folder for copies of the logs.
 */
import { copyFile, glob, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Finished,
  freePort,
  type Launched,
  lastLines,
  launch,
  launchLines,
  run,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'
import { root } from '../../test/support/harness/source-files.ts'
import { ApiServer, installApiServer } from '../etcd/api-server.ts'
import { installProgram } from '../support/conda.ts'
import { Kubelet, type RunningPod } from './kubelet.ts'
import { Machine } from './machine.ts'

export const CHART = 'docker/helm/loggerhead'
/** The longest time for one step. */
export const PATIENCE_MS = 600_000
/** An option of `helm install`, with which a busy machine causes no elections. */
export const PATIENT = String.raw`--set=settings.controller\.quorum\.election\.timeout\.ms=5000`

const CONTROLLERS = 'statefulset,job,serviceaccount,garbagecollector,pvc-protection'

/** Installs Helm if it is missing. Returns the reason if this machine cannot. */
export const installHelm = () => installProgram('helm', 'kubernetes-helm=4.2.0')

/** Installs the programs that are missing. Returns the reason if this machine cannot run a `Kubernetes`. */
export async function installKubernetes(): Promise<string | undefined> {
  const script = 'ip link add type veth && pivot_root -V && curl -V && openssl version'
  const canIsolate = await run('unshare', ['--net', '--mount', 'sh', '-c', script]).catch(() => undefined)
  if (canIsolate?.code !== 0) return 'the chart needs Linux, root, and the programs ip, curl and openssl'
  return (await installHelm()) ?? (await installApiServer())
}

export class Kubernetes {
  readonly folder: string
  readonly server: ApiServer
  readonly machine: Machine
  readonly kubelet: Kubelet
  /** The namespace of the release that the methods use. */
  namespace = 'default'
  readonly #processes: Launched[] = []
  /** The number of records that `underLoad` has written to each topic. */
  readonly #written = new Map<string, number>()
  #kubeconfig = ''

  private constructor(folder: string, store: string) {
    this.folder = folder
    this.server = new ApiServer(folder, [store])
    this.machine = new Machine(folder)
    this.kubelet = new Kubelet(this.server, this.machine, folder)
  }

  static async start(): Promise<Kubernetes> {
    const store = `http://127.0.0.1:${await freePort()}`
    const kubernetes = new Kubernetes(await mkdtemp(join(tmpdir(), 'loggerhead-helm-')), store)
    await kubernetes.#start(store).catch(async error => {
      await kubernetes.stop()
      throw error
    })
    return kubernetes
  }

  async #start(store: string): Promise<void> {
    const etcd = [join(root, 'bin/loggerhead.js'), 'etcd', `--data-dir=${join(this.folder, 'store')}`]
    const urls = [`--listen-client-urls=${store}`, `--advertise-client-urls=${store}`]
    this.#launch('store', process.execPath, [...etcd, ...urls])
    await this.machine.start()
    const isUp = () =>
      fetch(`${store}/health`).then(
        ({ ok }) => ok,
        () => false,
      )
    await until('the store of Kubernetes', isUp, PATIENCE_MS, 200)
    await this.server.start([])
    this.#kubeconfig = await this.server.writeKubeconfig()
    const flags = [`--kubeconfig=${this.#kubeconfig}`, '--leader-elect=false', '--secure-port=0']
    this.#launch('controllers', 'kube-controller-manager', [...flags, `--controllers=${CONTROLLERS}`])
    this.kubelet.start()
  }

  #launch(name: string, program: string, args: readonly string[]): void {
    this.#processes.push(launch(program, args, join(this.folder, `${name}.log`)))
  }

  async stop(): Promise<void> {
    await this.kubelet.stop()
    this.machine.stop()
    await this.server.kill()
    for (const one of this.#processes) one.kill('SIGKILL')
    await Promise.all(this.#processes.map(({ ended }) => ended))
    const { KUBE_LOGS } = process.env
    if (KUBE_LOGS) {
      await mkdir(KUBE_LOGS, { recursive: true })
      for await (const name of glob('*.log', { cwd: this.folder }))
        await copyFile(join(this.folder, name), join(KUBE_LOGS, name))
    }
    await rm(this.folder, { recursive: true, force: true })
  }

  /** Creates a namespace that admits only pods with the strictest of Kubernetes' security standards. */
  async enterNamespace(name: string): Promise<void> {
    this.namespace = name
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await this.server.call('POST', '/api/v1/namespaces', { metadata: { name, labels } })
  }

  /** The environment in which Helm and kubectl act as the administrator. */
  get env(): NodeJS.ProcessEnv {
    const env = { KUBECONFIG: this.#kubeconfig, HELM_NAMESPACE: this.namespace, HELM_CACHE_HOME: this.folder }
    return { ...process.env, ...env }
  }

  /** Runs a program as the administrator, in the root of the repository. */
  run(program: string, ...args: string[]): Promise<Finished> {
    return run(program, args, { cwd: root, timeoutMs: PATIENCE_MS, env: this.env })
  }

  /** Runs Helm, and returns its output. Rejects with its error if it fails. */
  async helm(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run('helm', ...args)
    if (code !== 0) throw new Error(`helm ${args.join(' ')}: ${stderr}`)
    return stdout
  }

  /** Changes values of the release, and waits until its pods are ready. */
  upgrade(...args: string[]): Promise<string> {
    return this.helm('upgrade', 'loggerhead', CHART, '--reuse-values', '--wait', ...args)
  }

  /** The brokers that run, in the order of their names. */
  get pods(): RunningPod[] {
    return this.kubelet.running
      .filter(({ pod }) => pod.metadata.namespace === this.namespace && pod.spec.subdomain !== undefined)
      .sort((a, b) => a.pod.metadata.name.localeCompare(b.pod.metadata.name))
  }

  /** Runs `loggerhead` in the container of a broker, as `kubectl exec` does, and returns its output. */
  exec(name: string, ...args: string[]): Promise<string> {
    const { options } = this.pods.find(({ pod }) => pod.metadata.name === name)!
    const command = this.machine.commandIn(options, ['loggerhead', ...args])
    return runOrThrow(...command, { timeoutMs: PATIENCE_MS })
  }

  /** Runs a patient `loggerhead` in the container of the first broker. */
  loggerhead(...args: string[]): Promise<string> {
    return this.exec('loggerhead-1', ...args, '--timeout=120')
  }

  async brokers(...args: string[]): Promise<{ id: number; replicas: number }[]> {
    return JSON.parse(await this.loggerhead('cluster', 'info', '--json', ...args)).brokers
  }

  /** Raises `replicas`, and waits until the balancer has given each broker partitions. */
  async grow(replicas: number): Promise<void> {
    await this.loggerhead('config', 'set', 'broker', 'default', 'loggerhead.balance.delay.ms=2000')
    await this.upgrade(`--set=replicas=${replicas}`)
    const areUsed = async () => (await this.brokers()).filter(one => one.replicas > 0).length === replicas
    await until('the new brokers to get partitions', areUsed, PATIENCE_MS, 3_000)
    await this.loggerhead('cluster', 'health', '-e')
  }

  /** Writes numbers to a new topic through the Service, until `story` is over. Rejects if a write fails. */
  async underLoad(topic: string, story: () => Promise<unknown>): Promise<void> {
    await this.loggerhead('topic', 'create', topic, '-p', '6')
    const address = `--brokers=loggerhead.${this.namespace}.svc.cluster.local:9092`
    const options = { network: await this.machine.newNetwork(), user: '1000:1000', mounts: {}, env: {} }
    const command = this.machine.commandIn(options, [
      'loggerhead',
      'produce',
      topic,
      address,
      '--timeout=120',
    ])
    const log = join(this.folder, `producer-${topic}.log`)
    const producer = launchLines(...command, log, () => {})
    this.#processes.push(producer)
    let count = 0
    const timer = setInterval(() => producer.write(`${count++}\n`), 20)
    await story().finally(() => {
      clearInterval(timer)
      producer.end()
    })
    if ((await producer.ended) !== 0) throw new Error(`a write has failed: ${lastLines(log)}`)
    this.#written.set(topic, count)
  }

  /** Reads all topics of `underLoad`, and counts their records. */
  async countRecords(): Promise<{ written: number; lost: number; duplicated: number }> {
    const counts = { written: 0, lost: 0, duplicated: 0 }
    for (const [topic, length] of this.#written) {
      const lines = (await this.loggerhead('consume', topic, '--exit')).trimEnd().split('\n')
      const stored = new Set(lines)
      counts.written += length
      for (let number = 0; number < length; number++) if (!stored.has(`${number}`)) counts.lost++
      counts.duplicated += lines.length - stored.size
    }
    return counts
  }
}
