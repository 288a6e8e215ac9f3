/** Writes a fault as the code with which a test injects it into an embedded broker or cluster. */
import type { FaultSpec } from '../../data/faults.ts'

/** `brokers` are those of a cluster that get the fault. A broker that runs alone has none. */
export function codeOf({ api, effect, options }: FaultSpec, brokers: readonly number[] | undefined): string {
  const fields = Object.entries(options).flatMap(([name, value]) =>
    value === undefined ? [] : `  ${name}: ${literal(value)},`,
  )
  const detail = effect.kind === 'error' ? [effect.error] : effect.kind === 'delay' ? [effect.ms] : []
  const args = [
    ...[api, ...detail].map(literal),
    ...(fields.length > 0 ? [['{', ...fields, '}'].join('\n')] : []),
  ]
  const call = `faults.${effect.kind}(${args.join(', ')})`
  if (!brokers) return `broker.${call}`
  if (brokers.length === 1) return `cluster.node(${brokers[0]}).${call}`
  return `for (const id of [${brokers.join(', ')}])\n  cluster.node(id).${call.replaceAll('\n', '\n  ')}`
}

function literal(value: string | number): string {
  return typeof value === 'string' && /^[\w .:-]*$/.test(value) ? `'${value}'` : JSON.stringify(value)
}
