/** `loggerhead certificate …`: shows and renews certificates, and rotates the cluster's authority. */

import type { Command } from 'commander'
import * as v from 'valibot'
import { pause } from '../../base/clock.ts'
import { formatAddress } from '../../base/network.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { fingerprintOf } from '../../security/key-store/fingerprint.ts'
import { isConfirmed } from '../confirm.ts'
import { type ApiClient, withApi } from '../connect/api-client.ts'
import { tlsClientFrom } from '../connect/client-tls.ts'
import { fetchAuthorities, requireCertificates } from '../connect/cluster-authorities.ts'
import {
  brokersIn,
  type ClusterFlags,
  timeoutOptionsOf,
  withApiOptions,
  withClusterFlags,
} from '../connect/cluster-flags.ts'
import { chainShownBy, findAuthority, withAnyServer } from '../connect/pinned-authority.ts'
import { ServiceAccess } from '../connect/service-access.ts'
import { HTTP_PORT } from '../connect/services.ts'
import { InputError } from '../failure.ts'
import { parseNonNegative } from '../numbers.ts'
import { printList, printResult } from '../output/results.ts'
import { namesText, pairLines, tableLines, timeText } from '../output/table.ts'
import { settingsFor } from '../profiles/chosen-profile.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

const texts = v.array(v.string())
/** The fields of a broker's report that the commands read. */
const Report = v.object({
  certificates: v.array(
    v.object({
      source: v.string(),
      listeners: texts,
      ports: texts,
      names: texts,
      issuer: v.optional(v.string()),
      serialNumber: v.optional(v.string()),
      endsAt: v.optional(v.number()),
      renewAt: v.optional(v.number()),
      retryAt: v.optional(v.number()),
      isOverdue: v.optional(v.boolean()),
      problem: v.optional(v.string()),
      leftOut: v.optional(v.record(v.string(), v.string())),
      failedOrders: v.optional(v.number()),
    }),
  ),
  authorities: v.array(v.object({ role: v.picklist(['current', 'next', 'retired']), chain: v.string() })),
  waitsForSwitch: v.boolean(),
})
type Report = v.InferOutput<typeof Report>
type Options = ClusterFlags & { wait: string; switch?: boolean; yes?: boolean }
type Run = CommandRun<Options> & { readonly api: ApiClient }

const PATH = '/certificates'
const POLL_MS = 250
const STILL_WAITING = 3
const NO_TLS = 'this broker has no certificate, because none of its ports uses TLS'

const examples = `
Examples:
  loggerhead certificate list                  show expiry dates and renewal problems
  loggerhead certificate renew --wait 600      exit code 0: renewed, 1: failed, 3: timed out
  loggerhead certificate fingerprint           on a broker's host; then, on a new client:
  loggerhead certificate authority -b kafka.example:9092 --tls-fingerprint sha256:… > ca.pem
  loggerhead certificate rotate                add the next CA; then give clients the new ca.pem
  loggerhead certificate rotate --switch       start signing with the next CA`

export function register(program: Command, terminal: Terminal): void {
  const parent = program
    .command('certificate')
    .description("show and renew certificates, and rotate the cluster's certificate authority (CA)")
    .addHelpText('after', examples)
  const add = (name: string, description: string, act: (run: Run) => Promise<void>) =>
    withApiOptions(parent.command(name).description(description), HTTP_PORT).action((options: Options) =>
      withApi(HTTP_PORT, { terminal, options }, api => act({ api, terminal, options })),
    )
  add('list', "list a broker's certificates", async run => {
    const report = await run.api.read(Report, 'GET', PATH)
    await printList(run, report.certificates, NO_TLS, () => listLines(report))
  })
  add('renew', "renew the ACME certificate, and this broker's certificate from the cluster CA", renew).option(
    '--wait <seconds>',
    'how long to wait for the new certificates; 0 returns immediately',
    '300',
  )
  withApiOptions(parent.command('authority'), HTTP_PORT)
    .description('print the CA certificates that clients must trust, in PEM format')
    .action((options: Options) => printAuthorities({ terminal, options }))
  withClusterFlags(parent.command('fingerprint'))
    .description("print the fingerprint of the CA; run this on a broker's host")
    .action((options: Options) => printFingerprint({ terminal, options }))
  add('rotate', 'start a rotation of the cluster CA', rotate)
    .option('--switch', 'start signing with the next CA; asks for confirmation')
    .option('--yes', 'skip the confirmation prompt')
}

function listLines({ certificates }: Report): string[] {
  const rows = certificates.map(one => [
    one.source,
    [...one.listeners, ...one.ports].join(', '),
    one.endsAt ? timeText(one.endsAt) : { alert: 'no certificate' },
    one.isOverdue ? { alert: 'overdue' } : timeText(one.renewAt ?? null),
    one.issuer,
    namesText(one.names),
  ])
  const problems = certificates.flatMap(({ source, problem, retryAt, leftOut = {} }) =>
    [
      ...(problem ? [problem] : []),
      ...Object.entries(leftOut).map(([name, reason]) => `${name} is not included: ${reason}`),
      ...(retryAt ? [`the next attempt is at ${timeText(retryAt)}`] : []),
    ].map(alert => [`${source}:`, { alert }] as const),
  )
  const table = tableLines(['SOURCE', 'USED BY', 'EXPIRES', 'RENEWAL', 'ISSUER', 'NAMES'], rows)
  return problems.length > 0 ? [...table, '', ...pairLines(problems)] : table
}

async function renew(run: Run): Promise<void> {
  const { api, terminal, options } = run
  const waitMs = parseNonNegative(options.wait, '--wait') * 1_000
  const clock = new NodeClock({ keepsAlive: true })
  const { certificates } = await api.read(Report, 'GET', PATH)
  const before = new Map(certificates.map(one => [one.source, one]))
  const deadline = clock.mono() + waitMs
  const asked = await api.read(Report, 'POST', `${PATH}/renew`)
  // An earlier attempt may have failed meanwhile.
  const failuresIn = (report: Report) => Math.max(...report.certificates.map(one => one.failedOrders ?? 0))
  for (let report = asked; ; report = await api.read(Report, 'GET', PATH)) {
    const old = report.certificates.filter(
      ({ source, serialNumber }) => source !== 'file' && serialNumber === before.get(source)?.serialNumber,
    )
    const hasFailed = failuresIn(report) > failuresIn(asked)
    if (old.length > 0 && !hasFailed && clock.mono() < deadline) {
      terminal.progress('waiting for the new certificate')
      await pause(clock, POLL_MS)
      continue
    }
    await printResult(run, report.certificates, () => listLines(report))
    if (old.length === 0) return
    if (hasFailed)
      throw new InputError(`the certificate order failed: ${old[0]!.problem ?? "see the controller's log"}`)
    terminal.note('the renewal is still in progress: check the result with loggerhead certificate list')
    return terminal.exit(waitMs > 0 ? STILL_WAITING : 0)
  }
}

async function printAuthorities(run: CommandRun<Options>): Promise<void> {
  const { terminal, options } = run
  const access = await ServiceAccess.open(HTTP_PORT, options, terminal)
  const { settings } = access
  // The HTTP port may be closed to a new client, but it works while Kafka's listeners have no certificate.
  const asksBrokers = access.named === undefined && (settings.namesCluster || settings.usesTls)
  const authorities = asksBrokers
    ? await fetchAuthorities(settings, options, terminal)
    : await withApi(HTTP_PORT, run, authoritiesOverHttp)
  const rows = authorities.map(one => ({
    ...one,
    fingerprint: fingerprintOf(one.chain),
  }))
  await printResult(run, rows, () => authorities.map(({ chain }) => chain.trimEnd()))
}

async function authoritiesOverHttp(api: ApiClient): Promise<Report['authorities']> {
  const { authorities, certificates } = await api.read(Report, 'GET', PATH)
  if (authorities.length > 0) return requireCertificates(authorities)
  const { problem } = certificates.find(({ source }) => source === 'cluster') ?? {}
  const reason = problem ?? 'this requires loggerhead.certificates.source=cluster'
  throw new InputError(`the cluster has no CA of its own: ${reason}`)
}

/** Believes a broker without a trusted certificate only if no network is in between. */
async function printFingerprint(run: CommandRun<Options>): Promise<void> {
  const { terminal, options } = run
  const settings = await settingsFor(options, terminal)
  const servers = { addresses: brokersIn(settings), ...timeoutOptionsOf(options) }
  const client = await tlsClientFrom(settings, terminal, servers)
  const authority = await withAnyServer(servers, async address => {
    const shownTo = (acceptsAnyCertificate: boolean) =>
      chainShownBy(address, { ...client, acceptsAnyCertificate }, servers.timeoutMs)
    const unverified = await shownTo(true)
    const { chain } = unverified.isLocal
      ? unverified
      : await shownTo(false).catch(({ message }) => {
          throw new InputError(
            `${message}, and it is on another machine: run this command on a broker's host`,
          )
        })
    const found = findAuthority(chain)
    if (found) return found
    throw new InputError(
      `${formatAddress(address)} does not send its CA certificate: add it to the broker's key store, or ` +
        'copy the CA file to the clients',
    )
  })
  const [fingerprint, subject] = [fingerprintOf(authority), authority.subject]
  await printResult(run, { fingerprint, subject }, () => [fingerprint])
}

async function rotate(run: Run): Promise<void> {
  const { api, terminal, options } = run
  const loss = 'clients that trust only the current CA will be unable to connect'
  if (options.switch && !(await isConfirmed(run, [loss], 'Switch?'))) return
  const path = `${PATH}/${options.switch ? 'switch' : 'rotate'}`
  const { authorities, waitsForSwitch } = await api.read(Report, 'POST', path)
  const steps = [
    'the next CA has been added, but does not sign certificates yet. Next:',
    `  1. configure all clients to trust the output of: ${terminal.command} certificate authority`,
    `  2. ${terminal.command} certificate rotate --switch`,
  ]
  const rest = options.switch
    ? `After 25 hours, configure all clients to trust only the output of: ${terminal.command} certificate ` +
      'authority'
    : 'No further action is required'
  const done = `the brokers now get their certificates from the new CA. ${rest}`
  await printResult(run, { authorities, waitsForSwitch }, () => (waitsForSwitch ? steps : [done]))
}
