/** Runs the commands of `loggerhead kv mirror`. Only they load this file, and with it the JSON client. */
import * as v from 'valibot'
import { DescribedMirror } from '../../../services/bus/mirror/definition.ts'
import { type ApiClient, withApi } from '../../connect/api-client.ts'
import type { ClusterFlags } from '../../connect/cluster-flags.ts'
import { EVENT_BUS } from '../../connect/services.ts'
import { printList, printResult } from '../../output/results.ts'
import { pairLines, tableLines } from '../../output/table.ts'
import type { CommandRun } from '../../terminal.ts'

export type MirrorOptions = ClusterFlags & {
  readonly prefix?: string
  readonly topic?: string
  readonly public?: boolean
}
export type MirrorVerb = keyof typeof ACTIONS
/** Returns the result as JSON and as text. */
type Action = (bus: ApiClient, path: string, options: MirrorOptions) => Promise<[object, string[]]>

export async function runMirrorAction(
  run: CommandRun<MirrorOptions>,
  verb: MirrorVerb,
  args: readonly string[],
): Promise<void> {
  const path = ['/mirrors', ...args.map(encodeURIComponent)].join('/')
  const [result, lines] = await withApi(EVENT_BUS, run, bus => ACTIONS[verb](bus, path, run.options))
  if (Array.isArray(result)) await printList(run, result, 'there are no mirrors', () => lines)
  else await printResult(run, result, () => lines)
}

const create: Action = async (bus, path, { prefix, topic, public: isPublic }) => {
  const mirror = await bus.read(DescribedMirror, 'PUT', path, { prefix, topic, public: isPublic })
  return [mirror, [`mirror ${mirror.name} copies the prefix ${JSON.stringify(prefix)} to the topic ${topic}`]]
}

const list: Action = async (bus, path) => {
  const { mirrors } = await bus.read(v.object({ mirrors: v.array(DescribedMirror) }), 'GET', path)
  const rows = mirrors.map(({ name, prefix, topic, status }) => [
    name,
    prefix,
    topic,
    status.state,
    status.lag,
  ])
  return [mirrors, tableLines(['MIRROR', 'PREFIX', 'TOPIC', 'STATE', 'LAG'], rows)]
}

const describe: Action = async (bus, path) => {
  const mirror = await bus.read(DescribedMirror, 'GET', path)
  const { status, ...definition } = mirror
  return [mirror, pairLines(Object.entries({ ...definition, ...status }))]
}

const remove: Action = async (bus, path) => {
  await bus.read(v.unknown(), 'DELETE', path)
  const name = decodeURIComponent(path.split('/').at(-1)!)
  return [{ name }, [`mirror ${name} was deleted`]]
}

const ACTIONS = { create, list, describe, remove }
