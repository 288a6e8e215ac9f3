import { expect, test } from 'vitest'
import { brief, change, Op } from '../../../test/support/clients/config-client.ts'
import { ConsoleFixture } from '../../../test/support/fixtures/console-fixture.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterConfigs } from '../../protocol/messages/alter-configs.ts'
import type { EffectiveName } from '../broker-settings.ts'
import { EffectiveSettings } from '../effective-settings.ts'
import { loadConfig } from '../load.ts'
import { certificateSettings } from './certificate-settings.ts'

const { BROKER } = ConfigResourceCode
const COMMAND = 'loggerhead.acme.dns.command'
const PREFIXES = ['', 'listener.name.ssl.', 'listener.name.a.b.']

/** Each setting with an allowed value that is not its default. */
const wanted = Object.entries(certificateSettings).map(([name, setting]) => {
  const texts = ['1234', 'true', 'acme', 'dns-01', 'https://a.test']
  return [name as EffectiveName, texts.find(text => setting.parse(text))!] as const
})

test('no client can change a setting of certificates, with or without the prefix of a listener', async () => {
  const { client } = await startLiveBroker()
  for (const resourceName of ['1', '']) {
    for (const prefix of PREFIXES) {
      const configs = wanted.map(([name, value]) => ({ name: prefix + name, value }))
      const names = configs.map(({ name }) => name).join(', ')
      const refusal = [ErrorCode.INVALID_REQUEST, `Cannot update these configs dynamically: [${names}]`]
      const changes = configs.map(({ name, value }) => [name, Op.SET, value] as const)
      expect(await change(client, { type: BROKER, name: resourceName }, changes)).toEqual(refusal)
      const resources = [{ resourceType: BROKER, resourceName, configs }]
      const { responses } = await client.request(AlterConfigs, 2, { resources, validateOnly: false })
      expect([responses[0]!.errorCode, responses[0]!.errorMessage]).toEqual(refusal)
    }
  }
})

test('the console cannot set the command', () =>
  ConsoleFixture.play(async fixture => {
    for (const setting of PREFIXES.map(prefix => prefix + COMMAND)) {
      const changed = fixture.call('PATCH /configs', { type: 'broker', name: '1', setting, value: '/bin/sh' })
      await expect(changed).rejects.toThrow('Cannot update these configs dynamically')
    }
  }))

test('values that an older version has stored as unknown settings have no effect', () => {
  const stored = new Map(PREFIXES.flatMap(prefix => wanted.map(([name, value]) => [prefix + name, value])))
  const config = loadConfig()
  const settings = new EffectiveSettings(config, { configsOf: () => stored })
  for (const [name] of wanted) {
    const values = [settings.value(name), settings.valueFor('SSL', name), settings.valueFor('A.B', name)]
    expect(values, name).toEqual(values.map(() => config.value(name)))
  }
})

test('DescribeConfigs hides the passphrases and the key of the account binding', async () => {
  const secrets = ['certificates.passphrase', 'certificates.passphrase.old', 'acme.eab.hmac.key']
  const config = Object.fromEntries(secrets.map(name => [`loggerhead.${name}`, 'hunter2']))
  const { client } = await startLiveBroker({ config })
  for (const name of Object.keys(config))
    expect(await brief(client, { type: BROKER, name: '1' }, name)).toEqual([null, 4, `${name}=null 4`])
})
