/** `loggerhead s3 key …`: creates, lists and deletes the access keys with which clients of S3 sign. */
import type { Command } from 'commander'
import { createAccessKey, deleteAccessKey, listAccessKeys } from '../../client/admin/access-keys.ts'
import { type ClusterRun, clusterAction } from '../connect/cluster-flags.ts'
import { printOutcomes } from '../output/outcomes.ts'
import { printList, printResult } from '../output/results.ts'
import { tableLines, timeText } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'

const examples = `
Examples:
  loggerhead s3 key create --user ann                 authenticate as ann, and create her key
  loggerhead s3 key create --owner ann > ann.env      create one for another user
  loggerhead s3 key list
  loggerhead s3 key delete ID`

export function register(program: Command, terminal: Terminal): void {
  const s3 = program.command('s3').description('manage access keys for the S3 API')
  const key = s3.command('key').description('create, list and delete access keys')
  for (const command of [s3, key]) command.addHelpText('after', examples)
  clusterAction(
    terminal,
    key
      .command('create')
      .description('create an access key, and print its id and secret')
      .option('--owner <user>', 'the user whose permissions the key has (default: the authenticated user)'),
    async (run: ClusterRun<{ owner?: string }>) => {
      const created = await createAccessKey(run.client, run.options.owner?.replace(/^User:/, ''))
      terminal.note(`this key has the permissions of ${created.user}. Its secret is shown only once:`)
      await printResult(run, created, () => [
        `AWS_ACCESS_KEY_ID=${created.accessKeyId}`,
        `AWS_SECRET_ACCESS_KEY=${created.secretAccessKey}`,
      ])
    },
  )
  clusterAction(
    terminal,
    key.command('list').description('list access keys, without their secrets'),
    async run => {
      const keys = await listAccessKeys(run.client)
      const rows = keys.map(one => [one.accessKeyId, one.user, timeText(one.createdAt)])
      await printList(run, keys, 'there are no access keys', () =>
        tableLines(['ACCESS KEY', 'USER', 'CREATED'], rows),
      )
    },
  )
  clusterAction(
    terminal,
    key
      .command('delete')
      .description('revoke an access key immediately')
      .argument('<id>', 'the access key id'),
    async (run, name: string) => {
      await deleteAccessKey(run.client, name)
      await printOutcomes(run, [{ name, error: undefined }], { kind: 'key', done: 'OK' })
    },
  )
}
