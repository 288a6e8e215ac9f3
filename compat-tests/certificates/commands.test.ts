/** Tests `loggerhead certificate` and the metrics with certificates from Pebble. */
import { expect, test } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { goMissing } from '../../test/support/harness/go.ts'
import { AcmeCluster, NAMES } from './acme-cluster.ts'

const BLOCKED = 'blocked.example.test'

test.skipIf(goMissing)(
  'a broker that is not the controller names what is left out, and waits for a renewal',
  { timeout: 600_000 },
  async () => {
    const settings = { 'loggerhead.acme.names': [...NAMES, BLOCKED].join(',') }
    const cluster = await AcmeCluster.forTest({ settings, blockedNames: [BLOCKED] })
    await cluster.start()
    const old = await cluster.whenServed(NAMES)
    const nodeId = ((await cluster.controller()) % 3) + 1
    const url = `http://127.0.0.1:${cluster.portsOf(nodeId).http}`
    const cli = (...words: string[]) => runCommand(['certificate', ...words, '--http-url', url])
    expect((await cli('list')).lines.join('\n')).toContain(`${BLOCKED} is not included: `)
    expect(await (await fetch(`${url}/metrics`)).text()).toContain('{source="acme",problem="incomplete"} 1')

    const { code, notes, lines } = await cli('renew', '--json')
    expect({ code, notes }).toEqual({ code: 0, notes: [] })
    const { serialNumber } = await cluster.handshake(nodeId)
    expect(serialNumber).not.toBe(old.serialNumber)
    expect(JSON.parse(lines[0]!)[0]).toMatchObject({ source: 'acme', listeners: ['SSL'], serialNumber })
  },
)
