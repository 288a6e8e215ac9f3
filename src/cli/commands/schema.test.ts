import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { dirname, join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type CommandOptions, runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { freePort } from '../../../test/support/harness/process.ts'
import type { BrokerOptions } from '../../index.ts'

const record = (...fields: object[]) => JSON.stringify({ type: 'record', name: 'Order', fields })
const TOTAL = { name: 'total', type: 'long' }
const proto = (text: string) => `syntax = "proto3"; package shop; ${text}`

const FILES = {
  'one.avsc': record(TOTAL),
  'two.avsc': record(TOTAL, { name: 'note', type: 'string', default: '' }),
  'bad.avsc': record(TOTAL, { name: 'note', type: 'string' }),
  'list.avsc': '{"type":"array","items":"Order"}',
  'comma.avsc': '{"type":"enum", // sizes\n "name":"Size", "symbols":["S",]}',
  'avro.json': record(TOTAL),
  'json.avsc': '{"type":"object"}',
  'id.json': '{"type":"integer"}',
  'old/shop/money.proto': proto('message Money { int32 cents = 1; }'),
  'old/shop/item.proto': proto('import "shop/money.proto"; message Item { Money price = 1; }'),
  'old/shop/order.proto': proto(
    'import "shop/item.proto"; import "shop/money.proto"; import "google/protobuf/empty.proto"; message Order { Item item = 1; } message Refund { Money sum = 1; }',
  ),
  'new/shop/item.proto': proto('message Item {} message Gift {}'),
  'new/shop/good.proto': proto(
    'import "shop/item.proto"; message Order { Gift gift = 2; } message Refund {}',
  ),
  'new/shop/bad.proto': proto('import "shop/item.proto"; message Order { Gift item = 1; } message Refund {}'),
  'loop.proto': 'import "loop.proto";',
}

/** Starts a broker with a registry. `cli` runs a line, in which `./` is the folder of `FILES`. */
async function openRegistry(options: BrokerOptions = {}) {
  const { broker } = await startLiveBroker({ schemaRegistry: true, topics: ['orders'], ...options })
  const folder = await temporaryFolder()
  for (const [name, text] of Object.entries(FILES)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  const cli = (line: string, { env, ...more }: CommandOptions = {}) =>
    runCommand(
      line.split(' ').map(word => word.replace(/^\.\//, `${folder}/`)),
      { ...more, env: { ...broker.env, XDG_CONFIG_HOME: folder, ...env } },
    )
  /** Runs lines that must succeed, and returns the output of the last one. */
  const run = async (...lines: string[]) => {
    let output: string[] = []
    for (const line of lines) {
      const result = await cli(line)
      expect(result, line).toMatchObject({ code: 0, notes: [] })
      output = result.lines.map(one => one.replace(/ +/g, ' '))
    }
    return output
  }
  return { broker, cli, run }
}

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const failure = (text: string, code = 1) => ({ code, notes: [expect.stringContaining(text)] })

describe('loggerhead schema', { tags: 'system' }, () => {
  test('registers, lists, prints and deletes versions', async () => {
    const { cli, run } = await openRegistry()
    expect(await run('schema create a ./one.avsc', 'schema create a ./two.avsc')).toEqual([
      'SUBJECT VERSION ID',
      'a 2 2',
    ])
    await run('schema create ../b ./list.avsc --reference Order=a:1')
    expect(await run('schema list')).toEqual(['SUBJECT VERSION ID TYPE', '../b 1 3 AVRO', 'a 2 2 AVRO'])
    expect([await run('schema get a 1'), await run('schema get --id 2')]).toEqual([
      [FILES['one.avsc']],
      [FILES['two.avsc']],
    ])
    expect(await run('schema delete a latest', 'schema list a --deleted')).toEqual([
      'SUBJECT VERSION ID TYPE DELETED',
      'a 1 1 AVRO false',
      'a 2 2 AVRO true',
    ])
    for (const options of [{ isTyped: true, input: 'n\n' }, {}])
      expect(await cli('schema delete ../b --permanent', options)).toMatchObject({
        code: 1,
      })
    expect(
      await run(
        'schema delete ../b --permanent --yes',
        'schema delete a --permanent --yes',
        'schema list --deleted --json',
      ),
    ).toEqual(['[]'])
    expect(await cli('schema get a')).toMatchObject(failure('(40401): loggerhead schema list shows'))
  })

  test('shows and changes the settings of a subject and of the registry', async () => {
    const { cli, run } = await openRegistry()
    await run('schema create a ./one.avsc')
    expect(await run('schema config FULL', 'schema config a')).toEqual(['compatibilityLevel FULL'])
    expect(await run('schema config a none --set normalize=true')).toEqual([
      'normalize true',
      'compatibilityLevel NONE',
    ])
    expect(await run('schema config a --reset')).toEqual(['compatibilityLevel FULL'])
    await run('schema mode READONLY', 'schema mode a READWRITE', 'schema create a ./two.avsc')
    expect(await run('schema mode a --reset')).toEqual(['mode READONLY'])
    expect(await cli('schema create a ./bad.avsc')).toMatchObject(failure('bad.avsc: a is in mode READONLY'))
  })

  test('fails if a subject or a setting may be misspelled', async () => {
    const { cli, run } = await openRegistry()
    await run('schema create orders ./one.avsc')
    const lines = ['check order ./bad.avsc', 'config order', 'mode order READONLY', 'config order FULL']
    for (const line of lines)
      expect(await cli(`schema ${line}`)).toMatchObject(
        failure('there is no subject order, did you mean orders?'),
      )
    await run('schema check a ./bad.avsc --new', 'schema config b FULL --new', 'schema check b ./bad.avsc')
    await run('schema config c --set alias=orders', 'schema check c ./two.avsc')
    expect(await cli('schema config full')).toMatchObject(failure('write FULL in upper case', 2))
    expect(await cli('schema config --set foo=1')).toMatchObject(failure('--set foo: must be one of', 2))
  })

  test('names the place of an error in JSON, the right format, and its own options', async () => {
    const { cli, run } = await openRegistry()
    await run('schema create a ./one.avsc', 'schema create b ./one.avsc', 'schema delete b')
    await run('schema create p-value ./old/shop/order.proto')
    await run('topic alter orders --set confluent.value.schema.validation=true')
    for (const [line, text, code] of [
      ['schema create c ./comma.avsc', 'comma.avsc:2:32: '],
      ['schema create c ./avro.json', 'if it is Avro, add --type avro'],
      ['schema create c ./json.avsc', 'if it is JSON Schema, add --type json'],
      ['schema create ./one.avsc c', 'specify the subject first', 2],
      ['schema delete b', 'add --permanent'],
      ['schema mode IMPORT', 'add --force'],
      ['produce orders', 'with --schema'],
      ['produce orders --schema p', 'did you mean p-value?'],
      ['produce orders --schema p-value -o %o', 'type was used: choose another with --message'],
    ] as const)
      expect.soft(await cli(line, { input: '{"sum":{}}' })).toMatchObject(failure(text, code))
  })

  test('check exits with 1 if the mode refuses a new version', async () => {
    const { cli, run } = await openRegistry()
    await run('schema create a ./one.avsc', 'schema mode READONLY', 'schema check a ./one.avsc')
    expect(await cli('schema check a ./two.avsc')).toMatchObject({
      code: 1,
      lines: ['a: compatible, but the mode READONLY rejects it'],
    })
  })

  test('create registers no import of a file that is incompatible', async () => {
    const { cli, run } = await openRegistry()
    const before = await run('schema create a ./old/shop/order.proto', 'schema list')
    const refused = await cli('schema create a ./new/shop/bad.proto')
    expect(await run('schema list')).toEqual(before)
    expect(refused).toMatchObject(failure('nothing was registered: a: not compatible: against version 1'))
    await run('schema create a ./new/shop/good.proto')
  })

  test('check says what to change, exits with 1, and registers nothing', async () => {
    const { cli, run } = await openRegistry()
    expect(await run('schema create a ./one.avsc', 'schema check a ./one.avsc')).toEqual([
      'a: registered as version 1',
    ])
    expect(await run('schema check a ./two.avsc')).toEqual(['a: compatible'])
    expect(await cli('schema check a ./bad.avsc')).toMatchObject({
      code: 1,
      lines: ['a: not compatible', expect.stringContaining('add a default to the field `note`')],
    })
    expect((await cli('schema check b - --type avro', { input: '{"type":"nope"}' })).code).toBe(1)
    expect(await run('schema list')).toHaveLength(2)
  })

  test('follows the imports of a .proto file, and checks it against imports that have changed', async () => {
    const { cli, run } = await openRegistry()
    expect((await run('schema create a ./old/shop/order.proto')).slice(1)).toEqual([
      'shop/money.proto 1 1',
      'shop/item.proto 1 2',
      'a 1 3',
    ])
    expect(await run('schema check a ./new/shop/good.proto')).toEqual([
      'shop/item.proto: compatible',
      'a: compatible',
    ])
    expect(await cli('schema check a ./new/shop/bad.proto')).toMatchObject({
      code: 1,
      lines: ['shop/item.proto: compatible', 'a: not compatible', expect.stringContaining('Order.item')],
    })
    expect(await cli('schema create a ./loop.proto')).toMatchObject(failure('loop.proto imports itself'))
    expect(await cli('schema create a ./old/shop/order.proto -I ./new')).toMatchObject(
      failure('imports shop/money.proto, which was not found'),
    )
  })

  async function exportSample() {
    const { cli, run } = await openRegistry()
    await run(
      ...[
        'schema create z ./one.avsc',
        'schema create z ./two.avsc',
        'schema create list ./list.avsc --reference Order=z:2',
      ],
      ...[
        'schema create gone ./id.json',
        'schema delete gone --permanent --yes',
        'schema create :.lab:a ./old/shop/item.proto',
      ],
      ...['schema create key ./id.json', 'schema delete list', 'schema delete z 2', 'schema config z FULL'],
      ...[
        'schema config other --set alias=z',
        'schema config :.lab: NONE',
        'schema mode z READONLY',
        'schema mode READONLY',
      ],
    )
    return String((await cli('schema export')).bytes)
  }

  test('an import that is interrupted after each of its writes ends with the same ids, deletions and settings', async () => {
    const input = await exportSample()
    for (const part of [
      '"subject":"key","version":1,"id":5',
      '"deleted":true',
      '"alias":"z"',
      '"scope":":.lab:"',
    ])
      expect(input).toContain(part)
    const { broker, cli } = await openRegistry()
    let writesLeft = 0
    const url = await serve(async (request, response) => {
      const { method = 'GET', url: path } = request
      if (method !== 'GET' && writesLeft-- <= 0) return void response.destroy()
      const body = method === 'GET' ? null : Buffer.concat(await request.toArray())
      const answer = await fetch(broker.schemaRegistryUrl + path, { method, body })
      response.writeHead(answer.status).end(await answer.text())
    })
    for (let writes = 1, code = 1; code !== 0; writes++) {
      await broker.reset()
      writesLeft = writes
      ;({ code } = await cli(`schema import - --schema-registry-url ${url}`, { input }))
      expect(await cli('schema import -', { input })).toMatchObject({ code: 0, notes: [] })
      expect(String((await cli('schema export')).bytes)).toBe(input)
    }
  })

  test('an import writes nothing if an id has another schema, or if its file is damaged', async () => {
    const input = await exportSample()
    const { cli, run } = await openRegistry()
    const before = await run('schema create z ./bad.avsc', 'schema export')
    expect(await cli('schema import -', { input })).toMatchObject(
      failure('nothing was imported: version 1 of z has the id 1'),
    )
    for (const damaged of [input.slice(0, -9), input.replace('"subject":', '"name":')])
      expect(await cli('schema import -', { input: damaged })).toMatchObject(
        failure('is not the complete output'),
      )
    expect(await run('schema export')).toEqual(before)
  })

  test('no client takes an id of an import that has stopped', async () => {
    const input = await exportSample()
    const { cli } = await openRegistry()
    const stopped = await cli('schema import -', { input: input.replace('"JSON"', '"XML"') })
    for (const subject of ['next', ':.lab:next'])
      expect(await cli(`schema create ${subject} ./bad.avsc`)).toMatchObject(failure('is in mode IMPORT'))
    expect(stopped).toMatchObject(failure('until then, IMPORT mode'))
  })

  test('the topic of the registry is deleted only after a question', async () => {
    const { cli, run } = await openRegistry()
    await run('schema create a ./one.avsc')
    expect((await cli('topic delete _schemas')).notes[0]).toContain("contains all of the registry's schemas")
    await run('schema get a', 'topic delete _schemas --yes')
  })

  test('an import keeps the default level of the broker, unless the exported registry had another one', async () => {
    const [from, to] = [
      await openRegistry(),
      await openRegistry({ config: { 'loggerhead.schemas.compatibility': 'FULL' } }),
    ]
    const levelAfter = async (...lines: string[]) => {
      await to.cli('schema import -', { input: (await from.run(...lines, 'schema export')).join('') })
      return to.run('schema config')
    }
    expect(await levelAfter()).toEqual(['compatibilityLevel FULL'])
    expect(await levelAfter('schema config :.__GLOBAL: NONE', 'schema config BACKWARD')).toEqual([
      'compatibilityLevel BACKWARD',
    ])
  })

  test('an export fails if ACLs hide a subject, unless a part is wanted', async () => {
    const config = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    }
    const { cli, run } = await openRegistry({ config })
    await run('schema create orders-value ./one.avsc', 'schema create :.hr:salaries-value ./id.json')
    expect((await run('schema export')).join()).toContain('salaries')
    await run('acl create --allow-principal ann --operation all --topic salaries')
    expect(await cli('schema export')).toMatchObject({ ...failure('ACLs hide some subjects'), lines: [] })
    expect((await run('schema export --partial')).join().match(/\w+-value/g)).toEqual(['orders-value'])
  })

  test('exports more versions than one response has', async () => {
    const { broker, run } = await openRegistry({
      topics: [{ name: '_schemas', config: { 'cleanup.policy': ['compact'] } }],
    })
    const stored = (version: number) => ({
      key: JSON.stringify({ keytype: 'SCHEMA', subject: 'a', version, magic: 1 }),
      value: { subject: 'a', version, id: version, schema: `{"type":"fixed","name":"F","size":${version}}` },
    })
    await broker.produce(
      '_schemas',
      Array.from({ length: 2_001 }, (_, index) => stored(index + 1)),
    )
    expect(JSON.parse((await run('schema export')).join('')).versions).toHaveLength(2_001)
  })

  test('completes subjects', async () => {
    const { cli, run } = await openRegistry()
    await run('schema create orders-value ./one.avsc')
    for (const COMP_LINE of ['loggerhead schema create o', 'loggerhead produce orders --schema '])
      expect((await cli('completion fish --suggest', { env: { COMP_LINE } })).lines).toEqual(['orders-value'])
  })
})

describe('the connection to a registry', { tags: 'system' }, () => {
  test('has TLS and the login of the brokers, for which the user is asked once', async () => {
    const config = { 'loggerhead.schemas.listeners': 'https://localhost:0' }
    const { broker, cli } = await openRegistry({ tls: true, users: { ann: 'sécret' }, config })
    const authority = join(await temporaryFolder(), 'ca.pem')
    writeFileSync(authority, broker.authority!)
    expect(await cli('schema list')).toMatchObject(failure('is not signed by a trusted CA'))
    expect(await cli(`schema list --tls-ca ${authority}`)).toMatchObject(failure('(401): use --user'))
    const login = `--tls-ca ${authority} --user ann`
    const asked = { code: 0, notes: ['password for ann: '] }
    const secrets = ['sécret']
    expect(await cli(`schema create a ./one.avsc ${login}`, { secrets })).toMatchObject(asked)
    expect(await cli(`produce orders --schema a ${login}`, { secrets, input: '{"total":1}' })).toMatchObject(
      asked,
    )
    expect(await cli(`consume orders -e ${login}`, { secrets })).toMatchObject({
      ...asked,
      lines: ['{"total":1}'],
    })
  })

  test('sends the login of a profile only to its own registry', async () => {
    const seen: string[] = []
    const url = await serve(({ url, headers }, response) => {
      seen.push(`${url!.split('/')[1]} ${headers.authorization}`)
      response.end('{}')
    })
    const XDG_CONFIG_HOME = await temporaryFolder()
    const cli = (line: string, env = {}) =>
      runCommand(line.split(' '), { input: 'pw\n', env: { XDG_CONFIG_HOME, ...env } })
    const dead = `http://127.0.0.1:${await freePort()}`
    await cli(
      `profile create p -b prod:1 --schema-registry-url ${dead},${url}/own --user ann --save-password`,
    )
    await cli('profile use p')
    await cli('schema mode')
    await cli(`schema mode --profile p --schema-registry-url ${url}/option`)
    await cli('schema mode', { LOGGERHEAD_SCHEMA_REGISTRY_URL: `${url}/variable`, LOGGERHEAD_TOKEN: 'a.b.c' })
    await cli('schema mode -X basic.auth.user.info=key:secret')
    expect(seen).toEqual([
      `own Basic ${btoa('ann:pw')}`,
      '.well-known undefined',
      'option undefined',
      'variable Bearer a.b.c',
      `own Basic ${btoa('key:secret')}`,
    ])
    expect(await cli('schema list', { LOGGERHEAD_BROKERS: 'localhost:1' })).toMatchObject({
      code: 1,
      notes: [
        'LOGGERHEAD_BROKERS takes precedence over the profile p',
        expect.stringContaining('no broker at localhost:1'),
      ],
    })
    expect(await cli(`schema list --schema-registry-url ${dead}`)).toMatchObject(
      failure('(connection refused): specify another address'),
    )
    expect(await cli('schema list --schema-registry-url http://a:b@c')).toMatchObject(
      failure('must not contain credentials', 2),
    )
  })

  test('ends if the server is silent, or is no registry', async () => {
    const url = await serve((request, response) => request.url!.includes('mode') && response.end('<html>'))
    expect(await runCommand(['schema', 'mode', '--schema-registry-url', url])).toMatchObject(
      failure('not appear to be a schema registry'),
    )
    expect(
      await runCommand(['schema', 'list', '--schema-registry-url', url, '--timeout', '1']),
    ).toMatchObject(failure('it does not respond'))
  })
})

describe('produce and consume', { tags: 'system' }, () => {
  test('turn JSON into the three formats and back, without rounding', async () => {
    const { broker, cli, run } = await openRegistry()
    await run(
      'schema create a ./one.avsc',
      'schema create key ./id.json',
      'schema create p ./old/shop/order.proto',
    )
    const lines = ['{"total":9007199254740993}', '{"sum":{"cents":5}}']
    await cli('produce orders --schema 1 --key-schema key -k 7', { input: lines[0]! })
    await cli('produce orders --schema p --message Refund', { input: lines[1]! })
    expect(await run('consume orders -e')).toEqual(lines)
    expect(await run('consume orders -e --share g -o start -n 2')).toEqual(lines)
    expect((await run('consume orders -e --json'))[0]).toContain(
      `"key":7,"keySchema":2,"value":${lines[0]},"valueSchema":1,`,
    )
    expect(await run('consume orders -e -o 1 -f %v{hex}')).toEqual(['000000000502020a020805'])
    expect(await run('consume orders -n 1 -f %k --decode')).toEqual(['7'])
    expect((await run('consume orders -n 1 --json --no-decode'))[0]).toContain('valueBase64')
    const { guid } = JSON.parse((await run('schema get a --json'))[0]!)
    const headers = { __value_schema_id: Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex') }
    await broker.produce('orders', { value: Buffer.of(6), headers })
    expect(await run('consume orders -e -o 2')).toEqual(['{"total":3}'])
  })

  test('produce sends the records before one that does not fit, and names that', async () => {
    const { broker, cli, run } = await openRegistry()
    await run('schema create a ./one.avsc')
    const input = '{"total":1}\n{"total":"x"}\n{"total":3}\n'
    expect(await cli('produce orders --schema a', { input })).toMatchObject(
      failure('the value of record 2 does not match its schema: `total`'),
    )
    expect(await broker.records('orders', { as: 'schema' })).toMatchObject([{ value: { total: 1 } }])
    expect(await cli('produce orders --schema a --message M')).toMatchObject(failure('no such message', 2))
  })

  test('consume prints binary values that begin with a zero byte as they are, and stops asking for them', async () => {
    const { broker, cli, run } = await openRegistry()
    await run('schema create a ./one.avsc')
    const values = Array.from({ length: 250 }, (_, id) => Buffer.of(0, 0, 0, 0, id, 0x80))
    await broker.produce(
      'orders',
      values.map(value => ({ value })),
    )
    const bytes = Buffer.concat(values.flatMap(value => [value, Buffer.from('\n')]))
    expect(await cli('consume orders -e')).toMatchObject({ code: 0, notes: [], bytes })
    expect(await broker.metrics()).toContain('loggerhead_schemas_requests_total{status="404"} 100\n')
    expect(await cli('consume orders -e', { env: { LOGGERHEAD_SCHEMA_REGISTRY_URL: '' } })).toMatchObject({
      notes: [],
      bytes,
    })
    const dead = `--schema-registry-url http://127.0.0.1:${await freePort()}`
    expect(await cli(`consume orders -e ${dead}`)).toMatchObject({
      ...failure('records are not decoded', 0),
      bytes,
    })
    expect(await cli(`consume orders -e ${dead} --decode`)).toMatchObject({
      ...failure('connection refused'),
      lines: [],
    })
    expect(await cli('consume orders -o 1:2 --decode')).toMatchObject(
      failure('the value at offset 1 of orders-0 does not match its schema 1'),
    )
  })
})
