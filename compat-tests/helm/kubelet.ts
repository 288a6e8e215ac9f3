/**
 * Stands in for the kubelet, the scheduler and the name server of Kubernetes. It runs the first container of
 * each pod, probes it, reports its status, and stops it when the pod is deleted.
 *
 * Each pod gets a new address, and a volume claim is a folder that outlives its pod. The name of a Service
 * has the addresses of its pods. Those of a headless Service change late, as if a name server had cached
 * them. A container never starts a second time: a broker that ends by itself, or
 * fails a liveness probe, is a finding.
 */
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Launched, launch, sleep } from '../../test/support/harness/process.ts'
import type { ApiServer } from '../etcd/api-server.ts'
import { type ContainerOptions, ENTRYPOINT, type Machine } from './machine.ts'

/** CoreDNS keeps an answer for up to 30 s. A shorter time shows the same, and keeps the tests short. */
const CACHE_MS = 8_000

type Texts = Readonly<Record<string, string>>

interface Metadata {
  readonly name: string
  readonly namespace: string
  readonly uid: string
  readonly resourceVersion?: string
  readonly labels?: Texts
  readonly deletionTimestamp?: string
}

interface Probe {
  readonly httpGet: { path: string; port: string; scheme: string }
  readonly periodSeconds: number
  readonly timeoutSeconds: number
  readonly failureThreshold: number
}

interface Variable {
  readonly name: string
  readonly value?: string
  readonly valueFrom?: { fieldRef?: { fieldPath: string }; secretKeyRef?: { name: string; key: string } }
}

interface Container {
  readonly command?: string[]
  readonly args?: string[]
  readonly env?: Variable[]
  readonly ports?: { name: string; containerPort: number }[]
  readonly volumeMounts?: { name: string; mountPath: string }[]
  readonly startupProbe?: Probe
  readonly livenessProbe?: Probe
  readonly readinessProbe?: Probe
}

interface Volume {
  readonly name: string
  readonly persistentVolumeClaim?: { claimName: string }
  readonly secret?: { secretName: string; items?: { key: string; path: string }[] }
  readonly configMap?: { name: string }
}

interface Pod {
  readonly metadata: Metadata
  readonly spec: {
    readonly containers: [Container]
    readonly volumes?: Volume[]
    readonly nodeName?: string
    readonly hostname?: string
    readonly subdomain?: string
    readonly restartPolicy: string
    readonly terminationGracePeriodSeconds: number
    readonly securityContext: { runAsUser: number; runAsGroup: number; fsGroup?: number }
  }
  readonly status: { phase: string; conditions?: { type: string; status: string }[] }
}

interface Service {
  readonly metadata: Metadata
  readonly spec: { clusterIP: string; selector?: Texts; publishNotReadyAddresses?: boolean }
}

export interface RunningPod {
  readonly pod: Pod
  readonly options: ContainerOptions
  readonly process: Launched
  readonly logFile: string
  isReady: boolean
  /** The time at which the container is killed if it has not stopped, as `performance.now()` counts. */
  deadline?: number
  /** Whether a test has killed it. The pod stays, as one whose container keeps failing. */
  isCrashed?: boolean
}

export class Kubelet {
  /** All pods that have ever started, in this order. */
  readonly started: RunningPod[] = []
  /** Events that a healthy cluster would not have, and errors of the stand-in. */
  readonly findings: string[] = []
  /** Called when a pod becomes ready. Kubernetes hears of that only afterwards. */
  onReady: (name: string) => Promise<void> = async () => {}
  readonly #server: ApiServer
  readonly #machine: Machine
  readonly #folder: string
  /** The names of the headless Services at several times. The first entry is the one that pods see. */
  readonly #answers: { time: number; lines: string[] }[] = []
  #isStopped = false
  #loop: Promise<void> | undefined

  constructor(server: ApiServer, machine: Machine, folder: string) {
    this.#server = server
    this.#machine = machine
    this.#folder = folder
  }

  get running(): RunningPod[] {
    return this.started.filter(({ process }) => process.isRunning)
  }

  start(): void {
    const loop = async () => {
      for (; !this.#isStopped; await sleep(500))
        await this.#reconcile().catch(error => {
          // A controller may change or delete a pod meanwhile, and the server may close an idle connection.
          const mayPass = /\/pods\/\S+: 40[49] /.test(error.message) || error.code === 'ECONNRESET'
          if (!mayPass) this.findings.push(error.message)
        })
    }
    this.#loop = loop()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#loop
    for (const { process } of this.running) process.kill('SIGKILL')
    await Promise.all(this.started.map(({ process }) => process.ended))
  }

  async crash(running: RunningPod): Promise<void> {
    running.isCrashed = true
    running.process.kill('SIGKILL')
    await running.process.ended
  }

  async #reconcile(): Promise<void> {
    const { items: pods } = await this.#server.call<{ items: Pod[] }>('GET', '/api/v1/pods')
    const { items: services } = await this.#server.call<{ items: Service[] }>('GET', '/api/v1/services')
    this.#publish(services)
    for (const pod of pods) {
      const { name, uid, deletionTimestamp } = pod.metadata
      const known = this.started.find(one => one.pod.metadata.uid === uid)
      if (deletionTimestamp) await this.#remove(pod, known)
      else if (known) await this.#report(pod, known)
      else if (pod.spec.nodeName) await this.#run(pod)
      else {
        const binding = { metadata: { name }, target: { name: `node-of-${name}` } }
        await this.#server.call('POST', `${pathOf(pod)}/binding`, binding)
      }
    }
  }

  #publish(services: readonly Service[]): void {
    const linesOf = (isHeadless: boolean) =>
      services
        .filter(({ spec }) => (spec.clusterIP === 'None') === isHeadless)
        .flatMap(service => hostsOf(service, this.running))
    const now = performance.now()
    this.#answers.push({ time: now, lines: linesOf(true) })
    while (this.#answers[1] && this.#answers[1].time <= now - CACHE_MS) this.#answers.shift()
    this.#machine.setHosts([...linesOf(false), ...this.#answers[0]!.lines])
  }

  async #run(pod: Pod): Promise<void> {
    const [container] = pod.spec.containers
    const env: Record<string, string> = {}
    for (const variable of container.env ?? []) env[variable.name] = await this.#valueOf(pod, variable)
    const mounts: Record<string, string> = {}
    for (const { name, mountPath } of container.volumeMounts ?? [])
      mounts[mountPath] = await this.#folderOf(pod, pod.spec.volumes!.find(one => one.name === name)!)
    const { runAsUser, runAsGroup } = pod.spec.securityContext
    const network = await this.#machine.newNetwork()
    const options = { network, env, mounts, user: `${runAsUser}:${runAsGroup}` }
    const command = [...(container.command ?? [ENTRYPOINT]), ...(container.args ?? [])].map(word =>
      word.replaceAll(/\$\((\w+)\)/g, (all, name) => env[name] ?? all),
    )
    const logFile = join(this.#folder, `pod-${this.started.length}-${pod.metadata.name}.log`)
    const process = launch(...this.#machine.commandIn(options, command), logFile)
    const running: RunningPod = { pod, options, process, logFile, isReady: false }
    this.started.push(running)
    void process.ended.then(code => {
      running.isReady = false
      network.holder.kill('SIGKILL')
      const isClean = running.isCrashed || (running.deadline !== undefined && code === 0)
      if (pod.spec.restartPolicy === 'Always' && !isClean) this.#note(pod, `has ended with ${code}`)
    })
    void this.#probe(running)
  }

  async #valueOf(pod: Pod, { value = '', valueFrom }: Variable): Promise<string> {
    if (!valueFrom) return value
    const { fieldRef, secretKeyRef: secret } = valueFrom
    if (secret) return atob((await this.#secret(pod, secret.name))[secret.key]!)
    const label = /^metadata\.labels\['(.*)'\]$/.exec(fieldRef!.fieldPath)?.[1]
    const fields: Texts = { 'metadata.name': pod.metadata.name, 'spec.nodeName': pod.spec.nodeName! }
    return label ? pod.metadata.labels![label]! : fields[fieldRef!.fieldPath]!
  }

  async #secret({ metadata }: Pod, name: string): Promise<Texts> {
    return (await this.#server.call('GET', `/api/v1/namespaces/${metadata.namespace}/secrets/${name}`)).data!
  }

  /** Reports that a claim has a volume, for which Helm may wait. Returns the claim's uid. */
  async #bind({ metadata }: Pod, name: string): Promise<string> {
    const path = `/api/v1/namespaces/${metadata.namespace}/persistentvolumeclaims/${name}`
    const claim = await this.#server.call<{ metadata: Metadata }>('GET', path)
    const { resourceVersion: _, ...anyVersion } = claim.metadata
    await this.#server.call('PUT', `${path}/status`, {
      ...claim,
      metadata: anyVersion,
      status: { phase: 'Bound' },
    })
    return claim.metadata.uid
  }

  async #folderOf(
    pod: Pod,
    { name, persistentVolumeClaim: claim, secret, configMap }: Volume,
  ): Promise<string> {
    const { uid } = pod.metadata
    const folder = join(
      this.#machine.volumes,
      claim ? await this.#bind(pod, claim.claimName) : `${uid}-${name}`,
    )
    mkdirSync(folder, { recursive: true })
    chownSync(folder, 0, pod.spec.securityContext.fsGroup ?? 0)
    chmodSync(folder, 0o2775)
    if (configMap) {
      const path = `/api/v1/namespaces/${pod.metadata.namespace}/configmaps/${configMap.name}`
      for (const [key, text] of Object.entries((await this.#server.call('GET', path)).data!))
        writeFileSync(join(folder, key), text)
    }
    if (!secret) return folder
    const data = await this.#secret(pod, secret.secretName)
    for (const { key, path } of secret.items ?? Object.keys(data).map(key => ({ key, path: key })))
      writeFileSync(join(folder, path), data[key]!, 'base64')
    return folder
  }

  async #probe(running: RunningPod): Promise<void> {
    const { startupProbe, livenessProbe, readinessProbe } = running.pod.spec.containers[0]
    if (startupProbe) for await (const isUp of this.#verdicts(running, startupProbe)) if (isUp) break
    const watchLiveness = async (probe: Probe) => {
      for await (const isAlive of this.#verdicts(running, probe))
        if (!isAlive) this.#note(running.pod, 'has failed its liveness probe')
    }
    if (livenessProbe) void watchLiveness(livenessProbe)
    if (!readinessProbe) return
    for await (const isReady of this.#verdicts(running, readinessProbe)) {
      if (isReady && !running.isReady)
        await this.onReady(running.pod.metadata.name).catch(error => this.#note(running.pod, error.message))
      running.isReady = isReady
    }
  }

  /** Yields true for each success of a probe, and false when it has failed too often in a row. */
  async *#verdicts(running: RunningPod, probe: Probe): AsyncIterable<boolean> {
    const port = running.pod.spec.containers[0].ports!.find(({ name }) => name === probe.httpGet.port)!
    const { scheme, path } = probe.httpGet
    const url = `${scheme}://${running.options.network.address}:${port.containerPort}${path}`
    for (let failures = 0; running.process.isRunning; await sleep(probe.periodSeconds * 1000)) {
      failures = (await this.#machine.answers(url, probe.timeoutSeconds)) ? 0 : failures + 1
      if (running.deadline !== undefined) return
      if (failures === 0 || failures >= probe.failureThreshold) yield failures === 0
    }
  }

  async #report(pod: Pod, { process, isReady, isCrashed }: RunningPod): Promise<void> {
    const phase =
      process.isRunning || isCrashed ? 'Running' : (await process.ended) === 0 ? 'Succeeded' : 'Failed'
    const ready = { type: 'Ready', status: isReady ? 'True' : 'False' }
    const told = pod.status.conditions?.find(({ type }) => type === ready.type)
    if (phase === pod.status.phase && ready.status === told?.status) return
    const conditions = [{ ...ready, lastTransitionTime: new Date().toISOString() }]
    await this.#server.call('PUT', `${pathOf(pod)}/status`, {
      ...pod,
      status: { ...pod.status, phase, conditions },
    })
  }

  async #remove(pod: Pod, known: RunningPod | undefined): Promise<void> {
    if (!known?.process.isRunning) {
      const options = { gracePeriodSeconds: 0, preconditions: { uid: pod.metadata.uid } }
      await this.#server.call('DELETE', pathOf(pod), options)
    } else if (known.deadline === undefined) {
      known.deadline = performance.now() + pod.spec.terminationGracePeriodSeconds * 1000
      known.isReady = false
      known.process.kill('SIGTERM')
    } else if (performance.now() > known.deadline) known.process.kill('SIGKILL')
  }

  #note({ metadata }: Pod, finding: string): void {
    if (!this.#isStopped) this.findings.push(`${metadata.name} ${finding}`)
  }
}

const pathOf = ({ metadata }: Pod) => `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`

/** Returns the lines of /etc/hosts for a Service, and for the pods that have names below it. */
function hostsOf({ metadata, spec }: Service, pods: readonly RunningPod[]): string[] {
  const domain = `${metadata.name}.${metadata.namespace}.svc.cluster.local`
  const isSelected = ({ namespace, labels }: Metadata) =>
    namespace === metadata.namespace &&
    Object.entries(spec.selector ?? {}).every(([name, value]) => labels?.[name] === value)
  return pods
    .filter(({ pod, isReady }) => isSelected(pod.metadata) && (isReady || spec.publishNotReadyAddresses))
    .flatMap(({ pod: { spec }, options }) =>
      [domain, ...(spec.subdomain === metadata.name ? [`${spec.hostname}.${domain}`] : [])].map(
        name => `${options.network.address} ${name}`,
      ),
    )
}
