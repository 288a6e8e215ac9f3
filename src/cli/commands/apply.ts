/**
 * `loggerhead apply`: brings any Kafka cluster to the state that a YAML file declares. Nothing changes until
 * the whole plan is validated, and its risky steps are confirmed.
 */
import { type Command, Option } from 'commander'
import type { ApplyTarget } from '../../apply/cluster-state.ts'
import type { Declaration } from '../../apply/declaration.ts'
import type { ApplyStep } from '../../apply/plan.ts'
import { ApplyRefusedError, type DeclarationProblem, problemText } from '../../apply/problems.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import { isConfirmed } from '../confirm.ts'
import { type ClusterFlags, clientProvider, withClusterFlags } from '../connect/cluster-flags.ts'
import { REGISTRY, withUrlOption } from '../connect/services.ts'
import { printResult } from '../output/results.ts'
import { connectRegistry } from '../schemas/registry-client.ts'
import { readText } from '../schemas/schema-files.ts'
import type { CommandRun, Terminal } from '../terminal.ts'

interface ApplyOptions extends ClusterFlags {
  dryRun?: boolean
  dry?: boolean
  check?: boolean
  yes?: boolean
}

/** What a run has found and done so far. It is printed even if the run fails. */
interface ApplyReport {
  steps: readonly ApplyStep[]
  readonly done: Set<ApplyStep>
  problems: readonly DeclarationProblem[]
  uncompared: readonly DeclarationProblem[]
}

/** A script can tell a difference from a failure (1) and from an invalid file (2). */
const EXIT_DIFFERENT = 3

const examples = `
Example file:
  topics:
    orders:
      partitions: 6
      config: { retention.ms: 30d }
      schemas: { value: { file: order.avsc } }
  users:
    shop: { password: { env: SHOP_PASSWORD } }
  acls:
    - { principal: shop, allow: [read, write], topic: orders, group: shop-* }
  quotas:
    - { user: shop, producer_byte_rate: 10MiB }

Examples:
  loggerhead apply cluster.yaml --dry-run
  loggerhead apply cluster.yaml --profile production
  loggerhead apply cluster.yaml --check --json`

export function register(program: Command, terminal: Terminal): void {
  const command = program
    .command('apply')
    .description('create and update the resources declared in a YAML file; never deletes')
    .argument(
      '<file>',
      'YAML file with topics, schemas, group settings, users, ACLs and quotas; - for standard input',
    )
    .option('--dry-run', 'show and validate the plan without changing anything')
    .addOption(new Option('-d, --dry').hideHelp().implies({ dryRun: true }))
    .option('--check', `exit with ${EXIT_DIFFERENT} if the cluster differs from the file; changes nothing`)
    .option(
      '--yes',
      'allow replacing passwords, adding partitions, shortening retention and changing the cleanup policy without confirmation',
    )
    .addHelpText('after', examples)
  withUrlOption(withClusterFlags(command), REGISTRY).action((file: string, options: ApplyOptions) =>
    apply({ terminal, options }, file),
  )
}

async function apply(run: CommandRun<ApplyOptions>, file: string): Promise<void> {
  const { terminal, options } = run
  const { loadDeclarationFile, loadDeclarationText } = await import('../../apply/load-declaration.ts')
  const inputs = { disk: new NodeDisk(), env: terminal.env }
  const declaration = await (file === '-'
    ? loadDeclarationText(await readText(terminal, file), '<stdin>', inputs)
    : loadDeclarationFile(file, inputs))
  const report: ApplyReport = { steps: [], done: new Set(), problems: [], uncompared: [] }
  let registry: ReturnType<typeof connectRegistry> | undefined
  const connect = () => (registry ??= connectRegistry(options, terminal))
  try {
    const withClient = await clientProvider(options, terminal)
    await withClient(client => reconcile(run, { client, registry: connect }, declaration, report))
  } catch (error) {
    if (!(error instanceof ApplyRefusedError)) {
      if (report.done.size > 0) await printReport(run, report)
      throw error
    }
    report.problems = error.problems
    terminal.exit(1)
  }
  await printReport(run, report)
}

async function reconcile(
  run: CommandRun<ApplyOptions>,
  target: ApplyTarget,
  declaration: Declaration,
  report: ApplyReport,
): Promise<void> {
  const { terminal, options } = run
  const [{ readClusterState }, { planChanges }, { executeSteps, problemOf, validateSteps }] =
    await Promise.all([
      import('../../apply/cluster-state.ts'),
      import('../../apply/plan.ts'),
      import('../../apply/execute.ts'),
    ])
  const state = await readClusterState(target, declaration)
  const { steps, conflicts, warnings, uncompared } = planChanges(
    declaration,
    state,
    options.yes && !options.check,
  )
  report.steps = steps
  report.uncompared = uncompared
  for (const warning of [...warnings, ...uncompared]) terminal.note(problemText(warning))
  // Validation needs the rights to change things, and the passwords. A check for drift needs neither.
  if (options.check) {
    report.problems = conflicts
    if (steps.length + conflicts.length > 0) terminal.exit(EXIT_DIFFERENT)
    return
  }
  const problems = [...conflicts, ...(await validateSteps(target, steps)).map(problemOf)]
  if (problems.length > 0) throw new ApplyRefusedError(problems)
  if (options.dryRun) return
  const risky = steps.filter(({ risks }) => risks?.length).flatMap(step => linesOf(step, step.place))
  if (risky.length > 0 && !(await isConfirmed(run, risky, 'Apply these changes?'))) return
  for await (const outcomes of executeSteps(target, steps)) {
    for (const { step, error } of outcomes) if (!error) report.done.add(step)
    const failed = outcomes.filter(({ error }) => error)
    if (failed.length > 0) throw new ApplyRefusedError(failed.map(problemOf))
  }
}

async function printReport(
  run: CommandRun<ApplyOptions>,
  { steps, done, problems, uncompared }: ApplyReport,
) {
  const { terminal, options } = run
  const json = {
    steps: steps.map(step => {
      const { action, name, description, place, risks = [] } = step
      return { action, name, description, place, risks, done: done.has(step) }
    }),
    problems,
    ...(uncompared.length > 0 && { uncompared }),
  }
  await printResult(run, json, () =>
    steps.length + problems.length === 0
      ? [
          uncompared.length > 0
            ? 'no differences found, but some secrets were not compared'
            : 'the cluster matches the file',
        ]
      : steps.flatMap(step => (done.has(step) ? `done: ${step.description}` : linesOf(step, 'to do'))),
  )
  for (const problem of problems) terminal.note(problemText(problem))
  if (done.size > 0 && done.size < steps.length)
    terminal.note(`${done.size} of ${steps.length} steps completed; run the command again to continue`)
  else if (problems.length > 0 && !options.check) terminal.note('nothing was changed')
}

function linesOf({ description, risks = [] }: ApplyStep, label: string): string[] {
  return [`${label}: ${description}`, ...risks.map(risk => `  requires --yes: ${risk}`)]
}
