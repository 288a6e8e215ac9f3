import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { kafkaTools } from '../../src/cli/kafka-tools/kafka-tools.ts'
import { loadConfig } from '../../src/settings/load.ts'
import { registeredAddress } from '../../src/settings/quorum.ts'
import { root } from '../support/harness/source-files.ts'

const read = (name: string) => readFileSync(join(root, name), 'utf8')

test('the image uses the same version of Node as the project', () => {
  const [major] = /\d+/.exec(JSON.parse(read('package.json')).engines.node)!
  expect(read('docker/Dockerfile')).toContain(`ARG NODE_IMAGE=node:${major}-slim\n`)
})

test('the unit for systemd tunes malloc as the image does', () => {
  const variablesIn = (name: string) => read(name).match(/(?<=^(?:ENV |Environment=).*)MALLOC_\w+=\d+/gm)
  expect(variablesIn('docker/Dockerfile')).not.toBeNull()
  expect(variablesIn('systemd/loggerhead.service')).toEqual(variablesIn('docker/Dockerfile'))
})

test('docs/reference/docker.md shows the settings of the image, and links to existing pages', () => {
  const page = read('docs/reference/docker.md')
  const lines = read('docker/server.properties').replace(/^#.*\n/gm, '')
  expect(page).toContain(`\`\`\`properties\n${lines}\`\`\``)
  const links = [...page.matchAll(/\]\((?!https?:)([^)#]+)[^)]*\)/g)].map(([, path]) => path!)
  expect(links).not.toEqual([])
  for (const path of links) expect(() => read(join('docs/reference', path)), path).not.toThrow()
})

test('docker/compose.cluster.yaml describes three nodes of one cluster, which clients reach on three ports', () => {
  const file = read('docker/compose.cluster.yaml').replaceAll(/\$\{\w+:-(.*?)\}/g, '$1')
  const [text = ''] = file.split(/^ {2}prometheus:$/m)
  const variablesIn = (part: string) =>
    Object.fromEntries([...part.matchAll(/^ +([A-Z_0-9]+): (.*)$/gm)].map(([, name, value]) => [name, value]))
  const [shared = '', ...services] = text.split(/^ {2}kafka-\d:$/m)
  const files = [{ path: 'server.properties', text: read('docker/server.properties') }]
  const nodes = services.map(service => ({
    ports: [...service.matchAll(/^ +- 127\.0\.0\.1:(\d+:\d+)$/gm)].map(([, ports]) => ports),
    config: loadConfig({ files, env: { ...variablesIn(shared), ...variablesIn(service) } }),
  }))
  expect(nodes.map(({ ports }) => ports)).toEqual([
    ['9092:9092', '9644:9644', '8081:8081'],
    ['9093:9092'],
    ['9094:9092'],
  ])
  for (const [index, { config }] of nodes.entries()) {
    const { nodeId, quorum, listeners, notices } = config
    expect(nodeId).toBe(index + 1)
    expect(quorum).toMatchObject({ secret: expect.stringMatching(/./), listener: { port: 9093 } })
    expect(quorum!.servers).toEqual([1, 2, 3].map(id => ({ nodeId: id, host: `kafka-${id}`, port: 9093 })))
    expect(listeners.map(one => registeredAddress(one, quorum!, nodeId, one.port))).toEqual([
      { host: 'localhost', port: 9092 + index },
      { host: `kafka-${nodeId}`, port: 19092 },
    ])
    expect(notices.filter(({ level }) => level === 'warn')).toEqual([])
  }
})

test("the image links each of Kafka's tools, and the reference describes it", () => {
  const [, linked = ''] = /for tool in ([^;]+);/.exec(read('docker/Dockerfile')) ?? []
  const names = [...Object.keys(kafkaTools), 'kafka-server-start']
  expect(linked.match(/[\w-]+/g)).toEqual(names)
  for (const name of names) expect(read('docs/reference/docker.md')).toContain(`| \`${name}\` |`)
})

test('the compose files are projects of their own, so that they share no containers and no volumes', () => {
  const names = ['compose.yaml', 'compose.cluster.yaml'].map(
    file => /^name: (.+)$/m.exec(read(`docker/${file}`))?.[1],
  )
  expect(names).toEqual(['loggerhead', 'loggerhead-cluster'])
})
