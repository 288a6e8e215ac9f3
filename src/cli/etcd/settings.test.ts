import { describe, expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { allSettings } from '../../services/catalogue.ts'
import { announcedEndpoints } from '../../services/endpoints.ts'
import { etcd } from '../../services/etcd/definition.ts'
import { portOf } from '../../services/port.ts'
import { loadConfig } from '../../settings/load.ts'
import { readFlags } from './flags.ts'
import { translateEtcdFlags } from './settings.ts'

type Texts = Record<string, string>

function configOf(flags: Texts, env: Texts = {}) {
  return loadConfig({
    table: allSettings(),
    flags: translateEtcdFlags(readFlags(new Map(Object.entries(flags)), env)),
  })
}

const cluster = 'b=http://10.0.0.2:2380,a=http://10.0.0.1:2380,c=http://[::1]:2380'

describe('the flags of etcd become settings:', () => {
  test('without any, one node serves clients of etcd on port 2379', () => {
    const config = configOf({})
    expect(config.anyValue('loggerhead.kv.listeners')).toEqual(['http://localhost:2379'])
    expect(config.logDirs).toEqual(['default.etcd'])
    expect(config.quorum).toBeNull()
    expect(config.value('loggerhead.http.enable')).toBe(false)
  })

  test('a member keeps the id of its folder, even without --initial-cluster', () => {
    const flags = translateEtcdFlags(readFlags(new Map(), {}), 3)
    expect(loadConfig({ table: allSettings(), flags }).nodeId).toBe(3)
  })

  test('flags win over variables, and an empty variable is none', () => {
    const env = { ETCD_NAME: 'env', ETCD_MAX_TXN_OPS: '256', ETCD_CERT_FILE: '', ETCD_LOG_LEVEL: 'fatal' }
    const config = configOf({ name: 'flag', 'listen-metrics-urls': 'http://0.0.0.0:2381' }, env)
    expect(config.logDirs).toEqual(['flag.etcd'])
    expect(config.value('loggerhead.kv.transaction.operations.max')).toBe(256)
    expect(config.origin('loggerhead.kv.transaction.operations.max')).toBe('ETCD_MAX_TXN_OPS')
    expect(config.value('loggerhead.log.level')).toBe('error')
    expect(config.value('loggerhead.http.host')).toBe('0.0.0.0')
    expect(config.value('loggerhead.http.port')).toBe(2381)
  })

  test('the members of a cluster agree on their ids, in whichever order they are listed', () => {
    const reversed = cluster.split(',').reverse().join(',')
    const flags = { name: 'b', 'listen-peer-urls': 'http://0.0.0.0:2380', 'initial-cluster-token': 'secret' }
    for (const list of [cluster, reversed]) {
      const { nodeId, quorum } = configOf({ ...flags, 'initial-cluster': list })
      expect(nodeId).toBe(2)
      expect(quorum).toMatchObject({ secret: 'secret', listener: { host: '0.0.0.0', port: 2380 } })
      expect(quorum!.servers).toEqual([
        { nodeId: 1, host: '10.0.0.1', port: 2380 },
        { nodeId: 2, host: '10.0.0.2', port: 2380 },
        { nodeId: 3, host: '::1', port: 2380 },
      ])
    }
  })

  test('clients learn the advertised address of a member', () => {
    const served = [{ scheme: 'http', host: '0.0.0.0', port: 2379 }] as const
    const urlsOf = (flags: Texts) =>
      announcedEndpoints(configOf(flags), { ...portOf(etcd.port, configOf(flags)), endpoints: served })
    expect(urlsOf({})).toMatchObject([{ host: '', port: 2379 }])
    expect(urlsOf({ name: 'b', 'initial-cluster': cluster })).toMatchObject([
      { host: '10.0.0.2', port: 2379 },
    ])
    const advertised = { 'advertise-client-urls': 'http://10.0.0.1:12379' }
    expect(urlsOf(advertised)).toMatchObject([{ host: '10.0.0.1', port: 12379 }])
  })

  test('logins have simple tokens, which end after the time of the flag', () => {
    const config = configOf({ 'auth-token': 'simple', 'auth-token-ttl': '60', 'bcrypt-cost': '10' })
    expect(config.value('loggerhead.kv.token.lifetime.ms')).toBe(60_000)
  })

  test('with jwt, the time of a token is among its options', () => {
    const lifetimeOf = (token: string) =>
      configOf({ 'auth-token': token, 'auth-token-ttl': '1' }).value('loggerhead.kv.token.lifetime.ms')
    expect(lifetimeOf('jwt,pub-key=a.pub,priv-key=a.key,sign-method=RS512,ttl=10m')).toBe(600_000)
    expect(lifetimeOf('jwt,priv-key=a.key,sign-method=HS256')).toBe(300_000)
  })

  test('a folder and a name may have commas and spaces', () => {
    expect(configOf({ 'data-dir': '/data/a, b ' }).logDirs).toEqual(['/data/a, b '])
    const config = configOf({ name: 'a,b' })
    expect([config.logDirs, config.anyValue('loggerhead.kv.member.names')]).toEqual([['a,b.etcd'], ['a,b']])
  })

  test('a member without others shows its advertised URL for peers', () => {
    const config = configOf({ 'initial-advertise-peer-urls': 'https://10.0.0.1:2380' })
    expect(config.anyValue('loggerhead.kv.member.peer.urls')).toEqual(['https://10.0.0.1:2380'])
  })

  test('HTTP is served under the names of the whitelist', () => {
    const config = configOf({ 'host-whitelist': 'a.example,b.example' })
    expect(config.value('loggerhead.http.allowed.hosts')).toEqual(['a.example', 'b.example'])
  })

  test('quiet watches report their progress as often as the flag says', () => {
    const config = configOf({ 'watch-progress-notify-interval': '1m5s' })
    expect(config.anyValue('loggerhead.kv.watch.progress.ms')).toBe(65_000)
  })

  test('limits of the store are passed on, and compaction only if the past is not kept for ever', () => {
    const given = ({ given }: ReturnType<typeof configOf>, name: string) =>
      given.get(`loggerhead.kv.${name}`)?.raw
    const flags = { 'quota-backend-bytes': '8589934592', 'max-request-bytes': '4194304' }
    const compacting = configOf({ ...flags, 'auto-compaction-retention': '5m' })
    expect(given(compacting, 'quota.bytes')).toBe('8589934592')
    expect(given(compacting, 'request.max.bytes')).toBe('4194304')
    expect(given(compacting, 'compaction.mode')).toBe('periodic')
    expect(given(compacting, 'compaction.retention')).toBe('5m')
    const keeping = configOf({ 'auto-compaction-mode': 'revision', 'quota-backend-bytes': '0' })
    expect([given(keeping, 'compaction.mode'), given(keeping, 'quota.bytes')]).toEqual([undefined, undefined])
  })
})

describe('a flag is refused with a remedy:', () => {
  test.each<[Texts, string]>([
    [
      { 'auto-tls': 'true' },
      '--auto-tls: automatic certificates are not supported: set --cert-file and --key-file',
    ],
    [{ 'peer-crl-file': 'x' }, '--peer-crl-file: revocation lists are not supported'],
    [{ 'enable-grpc-gateway': 'false' }, '--enable-grpc-gateway false: the JSON gateway cannot be disabled'],
    [{ 'max-concurrent-streams': '100' }, '--max-concurrent-streams 100: the limit is fixed at 5000'],
    [{ 'bcrypt-cost': '14' }, '--bcrypt-cost 14: passwords are hashed for SCRAM'],
    [{ 'auth-token': 'other' }, '--auth-token other: must be simple or jwt'],
    [{ 'auth-token': 'jwt,ttl=5' }, '--auth-token has ttl=5: must be a duration'],
    [{ 'auth-token-ttl': '5m' }, '--auth-token-ttl 5m: must be a number of seconds'],
    [{ discovery: 'x' }, '--discovery: discovery is not supported: list all members in --initial-cluster'],
    [
      { name: 'a', 'initial-cluster': cluster, 'listen-peer-urls': 'https://a:1' },
      '--initial-cluster has http://10.0.0.2:2380, but --listen-peer-urls has https://a:1',
    ],
    [
      { 'listen-peer-urls': 'a:1', 'initial-cluster': 'default=http://a:1,b=http://b:1' },
      'must be a URL such as',
    ],
    [{ 'initial-cluster': cluster }, '--initial-cluster lists a, b, c, but not this member: set --name'],
    [{ 'initial-cluster': 'http://a:1' }, '--initial-cluster has http://a:1: must be NAME=URL'],
    [
      { 'watch-progress-notify-interval': '5' },
      '--watch-progress-notify-interval 5: must be a duration such as 5s',
    ],
    [{ 'initial-cluster-state': 'old' }, '--initial-cluster-state old: must be new or existing'],
  ])('%o', (flags, message) => {
    expect(() => configOf(flags)).toThrow(message)
  })

  test('a variable is named as it was given, and a switch may be off', () => {
    expect(() => configOf({}, { ETCD_DISCOVERY: 'x' })).toThrow('ETCD_DISCOVERY: discovery')
    for (const text of ['false', 'False', '0']) expect(() => configOf({ 'auto-tls': text })).not.toThrow()
  })
})

test('flags without effect are accepted, and listed for the log', () => {
  const given = new Map([
    ['snapshot-count', '5000'],
    ['pre-vote', 'true'],
    ['name', 'a'],
  ])
  expect(readFlags(given, { ETCD_HEARTBEAT_INTERVAL: '50' }).ignored).toEqual([
    'ETCD_HEARTBEAT_INTERVAL',
    '--snapshot-count',
    '--pre-vote',
  ])
})

test("the password of root in Bitnami's variable is refused, because the store would stay open", () => {
  expect(() => configOf({}, { ETCD_ROOT_PASSWORD: 'secret' })).toThrow(/^ETCD_ROOT_PASSWORD: .*auth enable/)
})

test("a restriction with etcd's default is only ignored", () => {
  const given = { 'bcrypt-cost': '10', 'enable-grpc-gateway': 'true', 'max-concurrent-streams': '4294967295' }
  expect(readFlags(new Map(Object.entries(given)), {}).ignored).toHaveLength(3)
})

test('a flag that only tunes a refused one has no effect, as in etcd', () => {
  const env = { ETCD_DISCOVERY_FALLBACK: 'exit', ETCD_DISTRIBUTED_TRACING_ADDRESS: 'a:1' }
  expect(readFlags(new Map([['self-signed-cert-validity', '1']]), env).ignored).toHaveLength(3)
})

test('the command prints the version of etcd, and refuses what it cannot do', async () => {
  expect((await runCommand(['etcd', '--version'])).lines[0]).toMatch(/^etcd Version: 3\.\d+\.\d+$/)
  const refused = await runCommand(['etcd', '--force-new-cluster', '--pre-vote=false'])
  expect(refused).toMatchObject({ code: 2, notes: [expect.stringContaining('--force-new-cluster: use')] })
})
