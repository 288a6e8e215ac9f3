/**
 * Runs every family of commands through one profile, against three brokers with the cluster's own authority,
 * SCRAM and ACLs. Each command must print only JSON with `--json`.
 *
 * @module-tag system
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createCluster } from '../../src/index.ts'
import { runCommand } from '../support/clients/command-line.ts'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'

const SCRIPT = `
  topic create orders -p 2 | topic list | topic describe orders | topic alter orders --set retention.ms=1000000
  schema create orders-value FOLDER/order.avsc | schema list | schema get orders-value | schema config | schema mode
  schema check orders-value FOLDER/order.avsc | schema export
  produce orders --schema orders-value | consume orders -o start -n 1 --decode | consume orders -g readers -o start -n 1
  group list | group describe readers | group seek readers --to start | group delete readers
  subscription create hook --topic orders --sink http://localhost:1/ | subscription list | subscription describe hook
  subscription pause hook | subscription attempts hook | subscription delete hook --yes
  kv put a b | kv get a | kv get a --count-only | kv del a | kv compaction 2 | kv lease grant 60 | kv lease list
  kv member list | kv endpoint health --cluster | kv endpoint status --cluster | kv endpoint hashkv | kv defrag --cluster
  kv alarm list | kv alarm disarm | kv snapshot save FOLDER/kv.db | kv restore FOLDER/kv.db --replace | kv region list | kv version
  kv role add readers | kv role grant-permission readers read a | kv role get readers | kv role list
  kv user add bob:pw | kv user grant-role bob readers | kv user get bob --detail | kv user list | kv auth status
  kv mirror create m --prefix a --topic keys | kv mirror list | kv mirror describe m | kv mirror delete m
  volume create v --size 1M | volume list | volume describe v | volume snapshot v s | volume delete v --yes
  files create f | files list | files mount-command f | files delete f --yes
  s3 key create --owner bob | s3 key list | user create carol | user list | user delete carol
  acl create --allow-principal bob --operation read --topic orders | acl list
  quota set --name client-id=a producer_byte_rate=1000000 | quota get | config get topic orders | transaction list
  cluster info | cluster health --exit-when-healthy | cluster quorum | cluster members | cluster log-dirs list | cluster balance --dry
  cluster reassign list | cluster upgrade --dry
  certificate list | certificate authority | certificate fingerprint | certificate renew | topic delete orders`

test('one profile is enough for every command, also after its first broker has stopped', {
  timeout: 120_000,
}, async () => {
  const secure = (name: string) => [`loggerhead.${name}.listeners`, 'https://localhost:0']
  await using cluster = await createCluster({
    tls: true,
    users: { admin: 'secret' },
    ...{ volumes: true, files: true, console: true },
    extraConfig: {
      'loggerhead.certificates.source': 'cluster',
      'loggerhead.certificates.passphrase': 'x',
      'loggerhead.http.tls.enable': true,
      ...Object.fromEntries(['kv', 'schemas', 'events'].map(secure)),
      'loggerhead.kv.advertised.listeners': 'https://localhost:0',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      'delegation.token.secret.key': 'a long and random secret for tokens',
    },
  })
  const folder = await temporaryFolder()
  await writeFile(join(folder, 'order.avsc'), '"long"')
  const cli = async (line: string, input = '7\n') => {
    const words = line
      .trim()
      .split(' ')
      .map(word => word.replace('FOLDER', folder))
    const { code, lines, notes } = await runCommand(words, { input, env: { XDG_CONFIG_HOME: folder } })
    expect.soft(code, `${line}: ${notes}`).toBe(0)
    return lines
  }
  const [fingerprint] = await cli(`certificate fingerprint -b ${cluster.brokers[0]}`)
  const login = '--user admin --save-password'
  await cli(`profile create prod -b ${cluster.brokers} --tls-fingerprint ${fingerprint} ${login}`, 'secret\n')

  for (const line of SCRIPT.trim().split(/[|\n]/)) {
    const lines = await cli(`${line.trim()} --profile prod --json`)
    expect.soft(lines, line).not.toEqual([])
    for (const text of lines) expect.soft(() => JSON.parse(text), `${line}: ${text}`).not.toThrow()
  }

  await cluster.stop(1)
  for (const line of ['kv put a c', 'schema list', 'subscription list', 'volume list', 'certificate list'])
    await cli(`${line} --profile prod --timeout 30`)
})
