/**
 * Tests `docker run` as docs/guides/docker.md describes it: connections, configuration, health and restricted
 * permissions.
 */
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { guides, missingLines, needsDocker } from '../../test/support/harness/guides.ts'
import { freePort, run, until } from '../../test/support/harness/process.ts'
import { connectClient, consume, withProducer } from '../kafkajs/client.ts'
import { kcatOrThrow, kcatProduce, kcatRead } from '../kcat/client.ts'
import { createVolume, describeDocker, docker, image, runContainer, startContainer } from './container.ts'

const health = '/opt/loggerhead/docker/health'
const folders: string[] = []
afterAll(() => Promise.all(folders.map(folder => rm(folder, { recursive: true }))))

/** Returns a free port, and the options that publish it under the same number, as in `-p 9092:9092`. */
async function published(): Promise<{ port: number; options: string[] }> {
  const port = await freePort()
  return { port, options: ['-p', `127.0.0.1:${port}:${port}`, '-e', `KAFKA_LISTENERS=PLAINTEXT://:${port}`] }
}

async function mountedFile(text: string, mode = 0o755): Promise<string[]> {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-docker-config-'))
  folders.push(folder)
  await writeFile(join(folder, 'server.properties'), text)
  await chmod(folder, mode)
  return ['-v', `${folder}:/mnt/shared/config:ro`]
}

describeDocker('docker run', () => {
  test.each(guides.filter(needsDocker))(
    'the first program of $name prints what the guide says',
    async guide => {
      const volume = await createVolume()
      const name = `loggerhead-guide-${process.pid}`
      onTestFinished(async () => void (await run('docker', ['rm', '--force', name])))
      // The image is built already. The user's own container, volume and port must stay untouched.
      const program = guide.program
        .replace(/^docker build .*\n/, '')
        .replace(/-v loggerhead:(\S+) loggerhead/, `-v ${volume}:$1 ${image}`)
        .replaceAll(/(--name|exec|exec -i|rm -f) loggerhead/g, `$1 ${name}`)
        .replace(':9092:', `:${await freePort()}:`)
      const { code, stdout, stderr } = await run('sh', ['-ec', program])
      expect(code, stderr).toBe(0)
      expect(missingLines(guide, stdout), stdout).toEqual([])
    },
  )

  test('clients on this machine reach a published port through localhost', async () => {
    const { port, options } = await published()
    const container = await startContainer({ options })
    await container.waitReady()
    const bootstrap = `localhost:${port}`
    await kcatProduce(bootstrap, 'greetings', ['by kcat'])
    const client = connectClient(bootstrap)
    await withProducer(client, producer =>
      producer.send({ topic: 'greetings', messages: [{ value: 'by kafkajs' }] }),
    )
    expect((await kcatRead(bootstrap, 'greetings')).map(({ payload }) => payload)).toEqual([
      'by kcat',
      'by kafkajs',
    ])
    const records = await consume(client, { topic: 'greetings', count: 2, groupId: 'readers' })
    expect(records.map(({ value }) => value)).toEqual(['by kcat', 'by kafkajs'])
    expect(await kcatOrThrow(bootstrap, ['-L'])).toContain(`broker 1 at localhost:${port}`)
  })

  test('listens on port 9092 by default, and can be reached from other containers by the configured address', async () => {
    const container = await startContainer({ options: ['-e', 'LOGGERHEAD_ADVERTISED_HOST='] })
    await container.waitReady()
    const { stdout } = await runContainer({
      options: ['--network', `container:${container.id}`],
      command: ['cluster', 'info'],
    })
    expect(stdout).toMatch(/^ +1 +(127\.0\.0\.1|\[::1\]):9092 /m)
    const address = (
      await docker([
        'inspect',
        '--format',
        '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}',
        container.id,
      ])
    ).trim()
    const fromAnother = await runContainer({ command: ['cluster', 'info', '-b', `${address}:9092`] })
    expect(fromAnother.stdout).toContain(` ${address}:9092 `)
  })

  test('has the Kafka tools that health checks and start scripts use', async () => {
    const container = await startContainer()
    await container.waitReady()
    const server = ['--bootstrap-server', 'localhost:9092']
    const create = ['--create', '--if-not-exists', '--topic', 'orders', '--partitions', '3']
    const answers = async (...command: string[]) => {
      const { code, stdout, stderr } = await container.exec(command)
      expect(code, stderr).toBe(0)
      return stdout
    }
    await answers('/opt/kafka/bin/kafka-topics.sh', ...server, ...create, '--replication-factor', '1')
    await answers('kafka-topics', ...create, '--bootstrap-server=localhost:9092')
    expect(await answers('kafka-topics.sh', ...server, '--list')).toBe('orders\n')
    expect(await answers('kafka-topics', ...server, '--describe')).toContain('orders')
    expect(await answers('kafka-broker-api-versions', ...server)).toContain('9092')
    expect(await answers('kafka-cluster.sh', 'cluster-id', ...server)).toContain('Cluster ID: ')
    expect(await answers('kafka-storage', 'random-uuid')).toMatch(/^\w[\w-]{21}\n$/)
    expect(await answers('./opt/kafka/bin/kafka-topics.sh', ...server, '--list')).toBe('orders\n')
    await answers('touch', '/etc/kafka/secrets/a', '/opt/bitnami/kafka/config/a', '/var/log/kafka/a')
    await answers('nc', '-z', 'localhost', '9092')
    await answers('nc', '-vz', 'localhost', '9092', '-w', '2')
    expect((await container.exec(['nc', '-z', 'localhost', '1'])).code).toBe(1)
    expect(
      await container.exec(['/bin/kafka-topics', ...server, '--list', '--zookeeper', 'a']),
    ).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('kafka-topics --list does not support --zookeeper'),
    })
  })

  test('serves 1,200 clients that connect at once through the proxy, on each kind of port', async () => {
    const ports = ['9092', '8081'].flatMap(port => ['-p', `127.0.0.1:0:${port}`])
    const container = await startContainer({ options: ports })
    await container.waitReady()
    const apiVersions = Buffer.from('0000000a00120000000000010000', 'hex')
    const requests = { 9092: apiVersions, 8081: 'GET /subjects HTTP/1.1\r\nhost: localhost\r\n\r\n' }
    // All ports share the queue of waiting connections, which may have a tenth of the file descriptors.
    for (const [inside, request] of Object.entries(requests)) {
      const port = await container.port(Number(inside))
      const answers = Array.from({ length: 1_200 }, () => {
        const socket = connect(port, '127.0.0.1').on('error', () => {})
        onTestFinished(() => void socket.destroy())
        socket.write(request)
        return new Promise(resolve =>
          socket.on('data', () => resolve(true)).on('close', () => resolve(false)),
        )
      })
      expect((await Promise.all(answers)).filter(Boolean), inside).toHaveLength(1_200)
    }
  })

  test('the demo can be reached from this machine, but not by foreign web pages', async () => {
    const port = await freePort()
    const options = ['-p', '127.0.0.1:0:9644', '-p', `127.0.0.1:${port}:${port}`]
    const container = await startContainer({ options, command: ['demo', '--port', String(port)] })
    await until('the welcome', async () => (await container.logs()).includes('Ctrl-C stops'), 60_000)
    expect(await container.logs()).toContain(`Brokers:  localhost:${port},`)
    expect(await kcatOrThrow(`localhost:${port}`, ['-L'])).toContain(`broker 1 at localhost:${port}`)
    const topics = `http://localhost:${await container.port(9644)}/api/v1/topics`
    expect(await (await fetch(topics)).text()).toContain('orders')
    expect((await fetch(topics, { headers: { origin: 'https://example.com' } })).status).toBe(403)
    await container.end('TERM')
  })

  test.each(['/var/lib/loggerhead', '/var/lib/kafka', '/bitnami/kafka/data'])(
    'names the user id if a folder of the host at %s is not writable',
    async path => {
      const folder = await mkdtemp(join(tmpdir(), 'loggerhead-docker-data-'))
      folders.push(folder)
      await chmod(folder, 0o555)
      const { code, stderr } = await runContainer({ options: ['-v', `${folder}:${path}`] })
      expect([code, stderr]).toEqual([
        1,
        expect.stringMatching(`permission denied for ${path}.*chown -R 10001`),
      ])
    },
  )

  test('names the user id if a script may have to write to an empty folder of the host, but cannot', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-docker-data-'))
    folders.push(folder)
    await chmod(folder, 0o555)
    const runWith = (mount: string) =>
      runContainer({ options: ['-v', `${folder}:${mount}`], command: ['true'] })
    expect(await runWith('/ids')).toMatchObject({
      code: 0,
      stderr: expect.stringMatching('/ids.*chown 10001'),
    })
    expect(await runWith('/ids:ro')).toMatchObject({ code: 0, stderr: '' })
  })

  test.each([
    ['dub template /etc/confluent/docker/kafka.properties.template /etc/kafka/kafka.properties', 0, /^$/],
    ['dub template /own.template /tmp/own', 1, /supports only this form/],
    ['keytool -importkeystore', 1, /Use a Java image/],
  ])('runs %s, or says what to do instead', async (line, code, message) => {
    const stderr = expect.stringMatching(message)
    expect(await runContainer({ command: line.split(' ') })).toMatchObject({ code, stderr })
  })

  test.each(['/tmp/kafka-logs', '/tmp/kraft-combined-logs'])(
    'stores its data in a volume at %s, where Apache’s image has it by default',
    async path => {
      const container = await startContainer({ options: ['-v', `${await createVolume()}:${path}`] })
      await container.waitReady()
      expect((await container.exec(['ls', path])).stdout).toContain('meta.properties')
    },
  )

  test('is healthy even if Kubernetes sets variables for a service named loggerhead-http', async () => {
    const container = await startContainer({ options: ['-e', 'LOGGERHEAD_HTTP_PORT=tcp://10.0.0.1:9644'] })
    await container.waitReady()
    expect((await container.exec([health])).code).toBe(0)
  })

  test('names the setting to remove if the volume belongs to another cluster', async () => {
    const volume = ['-v', `${await createVolume()}:/var/lib/loggerhead`]
    const first = await startContainer({ options: [...volume, '-e', 'CLUSTER_ID=B3lQc2gyQlNKRzh5TUpTRw=='] })
    await first.waitReady()
    await first.end('TERM')
    const { code, stderr } = await runContainer({ options: [...volume, '-e', 'CLUSTER_ID=another'] })
    expect(code).toBe(1)
    expect(stderr).toContain('belongs to cluster B3lQc2gyQlNKRzh5TUpTRw==, not to another')
    expect(stderr).toContain('Remove the setting loggerhead.cluster.id (CLUSTER_ID)')
  })

  test('becomes healthy, and reports the reason when it is not', async () => {
    const container = await startContainer({ options: ['-p', '127.0.0.1:0:9644'] })
    const healthy = await until('a healthy container', async () => {
      const { Health } = await container.state()
      return Health?.Status === 'healthy' && Health
    })
    expect(JSON.parse(healthy.Log.at(-1)!.Output)).toMatchObject({ status: 'ready' })
    const answer = await fetch(`http://127.0.0.1:${await container.port(9644)}/health/ready`)
    expect(answer.status).toBe(200)
  })

  test('is unhealthy while no broker listens', async () => {
    const container = await startContainer({ command: ['sleep', '60'] })
    expect((await container.exec([health])).code).toBe(1)
  })

  test.each([
    ['another port', ['--set=loggerhead.http.port=9700', '--set=loggerhead.http.host=0.0.0.0']],
    ['TLS', ['--tls', '--set=loggerhead.http.tls.enable=true']],
  ])('is healthy if its options give the health check %s', async (_, command) => {
    const container = await startContainer({ command })
    await container.waitReady()
    const { code, stdout } = await container.exec([health])
    expect([code, JSON.parse(stdout).status]).toEqual([0, 'ready'])
  })

  test('is unhealthy while it is not ready', async () => {
    // A server that responds like a broker whose disk has failed.
    const server = "require('http').createServer((q, a) => a.writeHead(503).end('not ready')).listen(9644)"
    const container = await startContainer({ command: ['node', '-e', server] })
    const { code, stdout } = await until('an answer', async () => {
      const finished = await container.exec([health])
      return finished.stdout !== '' && finished
    })
    expect([code, stdout.trim()]).toEqual([1, 'not ready'])
  })

  test('runs as its own user, with the broker as process 1', async () => {
    const container = await startContainer()
    await container.waitReady()
    expect((await container.exec(['id', '-u'])).stdout.trim()).toBe('10001')
    const { stdout } = await container.exec(['cat', '/proc/1/cmdline'])
    expect(stdout.split('\0').slice(1, 3)).toEqual(['/usr/local/bin/loggerhead', 'start'])
  })

  test('runs with a read-only root, without capabilities and without new privileges', async () => {
    const { port, options } = await published()
    const locked = ['--read-only', '--cap-drop', 'ALL', '--security-opt', 'no-new-privileges']
    const volume = ['-v', `${await createVolume()}:/var/lib/loggerhead`]
    const container = await startContainer({ options: [...options, ...locked, ...volume] })
    await container.waitReady()
    await kcatProduce(`localhost:${port}`, 'locked', ['in'])
    expect(await kcatRead(`localhost:${port}`, 'locked')).toMatchObject([{ payload: 'in' }])
    expect((await container.exec(['touch', '/opt/x'])).stderr).toContain('Read-only file system')
  })

  test('says that the init scripts of Bitnami do not run', async () => {
    const options = ['-v', `${import.meta.dirname}:/docker-entrypoint-initdb.d:ro`]
    const { stderr } = await runContainer({ options, command: ['start', '--help'] })
    expect(stderr).toContain('the scripts in /docker-entrypoint-initdb.d do not run')
  })

  test('runs as any user', async () => {
    const container = await startContainer({ options: ['--user', '12345:12345'] })
    await container.waitReady()
    expect((await container.exec(['stat', '-c', '%u', '/var/lib/loggerhead/data'])).stdout.trim()).toBe(
      '12345',
    )
  })

  test('reads settings from a mounted file, then the environment, then the options', async () => {
    const text = 'node.id=7\nlisteners=PLAINTEXT://:19092\nnum.partitions=2\nauto.create.topics.enable=true\n'
    const options = [
      ...(await mountedFile(text)),
      '-e',
      'KAFKA_NUM_PARTITIONS=3',
      '-e',
      'CLUSTER_ID=of-the-image',
    ]
    const container = await startContainer({ options, command: ['--set', 'broker.rack=r1'] })
    await container.waitReady()
    const info = await container.exec(['loggerhead', 'cluster', 'info', '-b', 'localhost:19092'])
    expect(info.stdout).toMatch(/^CLUSTER +of-the-image$/m)
    expect(info.stdout).toMatch(/^ +7 +localhost:19092 +r1 /m)
    const config = await container.exec([
      'loggerhead',
      'config',
      'get',
      'broker',
      '7',
      '-b',
      'localhost:19092',
    ])
    expect(config.stdout).toMatch(/^num\.partitions +3 /m)
  })

  test('kafka-server-start does not go on without a file that it cannot see', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'loggerhead-docker-closed-'))
    folders.push(folder)
    await chmod(folder, 0o600)
    const command = ['kafka-server-start', '/etc/kafka/kraft/server.properties']
    const { code, stderr } = await runContainer({ options: ['-v', `${folder}:/etc/kafka/kraft:ro`], command })
    expect([code, stderr]).toEqual([2, expect.stringContaining('server.properties cannot be read (EACCES)')])
  })

  test('a mounted file that cannot be read is an error', async () => {
    const { code, stderr } = await runContainer({ options: await mountedFile('node.id=7\n', 0o700) })
    expect(code).toBe(2)
    expect(stderr).toContain('/mnt/shared/config/server.properties cannot be read (EACCES)')
    expect(stderr).toContain('user ID 10001')
  })

  test.each([
    [
      ['-e', 'KAFKA_NUM_PARTITIONS=many'],
      'num.partitions=many (KAFKA_NUM_PARTITIONS): must be a whole number',
    ],
    [
      ['-e', 'KAFKA_LISTENERS=SASL_SSL://:9092'],
      'listener SASL_SSL requires TLS: no certificate is configured',
    ],
    [['-e', 'LOGGERHEAD_ADVERTISED_HOST=kafka:9092'], 'without a port'],
    [['--user', '12345:12345', '-e', 'KAFKA_LOG_DIRS=/var/lib/data'], 'user ID 12345'],
  ])('%j ends it with a message and an exit code', async (options, message) => {
    const { code, stdout, stderr } = await runContainer({ options })
    expect(code).toBeGreaterThan(0)
    expect(stderr).toContain(message)
    expect(`${stdout}${stderr}`, 'no stack').not.toMatch(/^ +at /m)
  })

  test('runs other commands of loggerhead, and other programs in the image', async () => {
    const outputs = await Promise.all(
      [['--version'], ['topic', '--help'], ['start', '--help'], ['sh', '-c', 'echo $0']].map(
        async command => {
          const { stdout } = await runContainer({ command })
          return stdout.split('\n')[0]
        },
      ),
    )
    expect(outputs).toEqual([
      expect.stringMatching(/^loggerhead \d/),
      expect.stringContaining('Usage: loggerhead topic'),
      expect.stringContaining('Usage: loggerhead start'),
      'sh',
    ])
    expect((await runContainer({ command: ['no-such-verb'] })).stderr).toContain(
      "unknown command 'no-such-verb'",
    )
  })

  test('contains the dependencies of the package, but not its tests and tools', async () => {
    const { stdout } = await runContainer({
      command: ['ls', '/opt/loggerhead', '/opt/loggerhead/node_modules'],
    })
    expect(stdout).toContain('commander')
    expect(stdout).not.toMatch(/^(typescript|vitest|src|test)$/m)
    expect((await docker(['inspect', '--format', '{{json .Config.ExposedPorts}}', image])).trim()).toBe(
      '{"10809/tcp":{},"2049/tcp":{},"8081/tcp":{},"9000/tcp":{},"9092/tcp":{},"9644/tcp":{}}',
    )
  })
})
