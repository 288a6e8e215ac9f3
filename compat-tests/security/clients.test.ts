/**
 * Connects with each client in every way, to Apache Kafka and to Loggerhead, with good and bad credentials.
 * The clients must get the same answers. The short form has four clients, and some of the ways.
 */
import { beforeAll, describe, expect, test } from 'vitest'
import type { BrokerKind } from '../../test/support/harness/broker.ts'
import { compare, requireSuccess } from '../support/comparison.ts'
import { answerOfPeer } from '../support/peer-answers.ts'
import { opensslMissing } from './authority.ts'
import { type Case, casesFor, caseTitles, mustWork } from './cases.ts'
import { type Answers, clients, type SecuredClient } from './clients.ts'
import { outputsOf, secretsOf } from './secrets.ts'
import type { Realm, SecuredBroker } from './secured-broker.ts'
import { isLong, useSecuredBrokers } from './secured-scenario.ts'

/** The cases of the short form, by client. */
const shortForm: Readonly<Record<string, readonly string[]>> = {
  kafkajs: [
    'connects with TLS',
    'connects with a client certificate',
    'logs in by PLAIN on SASL_PLAINTEXT',
    'logs in by SCRAM-SHA-256 on SASL_SSL',
    'logs in by OAUTHBEARER on SASL_SSL',
    'has a wrong password for PLAIN',
    'is unknown to SCRAM-SHA-512',
    'does not log in where it must',
    'uses no TLS where it must',
  ],
  'confluent-javascript': [
    'connects with a client certificate',
    'logs in by PLAIN on SASL_PLAINTEXT',
    'logs in by SCRAM-SHA-512 on SASL_SSL',
    'logs in by OAUTHBEARER on SASL_SSL',
    'has a wrong password for PLAIN',
    'is unknown to SCRAM-SHA-256',
  ],
  java: [
    'connects with a client certificate',
    'logs in by SCRAM-SHA-512 on SASL_SSL',
    'logs in by OAUTHBEARER on SASL_PLAINTEXT',
    'has a wrong password for SCRAM-SHA-256',
    'has an expired token',
    'has no certificate where one is needed',
  ],
  'confluent-kafka': [
    'connects with TLS',
    'logs in by PLAIN on SASL_SSL',
    'logs in by SCRAM-SHA-256 on SASL_PLAINTEXT',
    'logs in by OAUTHBEARER on SASL_SSL',
    'is unknown to PLAIN',
    'has a wrong password for SCRAM-SHA-512',
    'has an expired token',
  ],
}

describe.skipIf(opensslMissing)('secured listeners', () => {
  const { brokers, realm } = useSecuredBrokers()
  const chosen = clients.filter(({ name }) => isLong || name in shortForm)
  for (const client of chosen) declareClient(client, brokers, realm)

  // This test has to be the last one, because it reads what the brokers have said to all clients.
  test('show no secret in any output', async () => {
    for (const broker of brokers) {
      const outputs = await outputsOf(broker, realm())
      outputs.set('what clients were told', told.get(broker.kind)!.join('\n'))
      const secrets = await secretsOf(realm(), broker)
      const found = [...outputs].flatMap(([output, text]) =>
        Array.from(secrets, ([name, secret]) => (text.includes(secret) ? `${output}: ${name}` : [])).flat(),
      )
      expect(found, broker.kind).toEqual([])
      expect(outputs.get('the log')).toContain('SASL_SSL')
    }
  })
})

/** The answers of all clients, by the broker that they talked to. */
const told = new Map<BrokerKind, string[]>()

function declareClient(
  { name, missing, skips, onlyLoggerhead, play }: SecuredClient,
  brokers: readonly SecuredBroker[],
  realm: () => Realm,
): void {
  const isPlayed = (title: string) => (isLong ? !skips?.test(title) : shortForm[name]!.includes(title))
  if (missing) console.log(`SKIPPED ${name}: NOT TESTED HERE: ${missing}`)
  describe.skipIf(missing)(name, () => {
    const answers = new Map<BrokerKind, Answers>()
    beforeAll(async () => {
      for (const broker of brokers) {
        const isTried = ({ title }: Case) =>
          isPlayed(title) && (broker.kind === 'loggerhead' || !onlyLoggerhead?.test(title))
        answers.set(broker.kind, await play(casesFor(broker, realm()).filter(isTried)))
      }
    }, 300_000)

    test.for(caseTitles.filter(isPlayed))('%s', async title => {
      const outcomes = [...answers].flatMap(([kind, all]) => {
        const outcome = all.get(title)
        return outcome ? [[kind, outcome] as const] : []
      })
      expect(outcomes).not.toEqual([])
      const compared = requireSuccess(new Map(outcomes))
      for (const [kind, answer] of compared) {
        told.set(kind, [...(told.get(kind) ?? []), JSON.stringify(answer)])
        expect(answer).toHaveProperty(mustWork(title) ? 'values' : 'refused')
      }
      if (onlyLoggerhead?.test(title)) return
      const ofKafka = await answerOfPeer(`${name} > ${title}`, async () => compared.get('kafka'))
      compare(name, title, new Map([...compared, ['kafka', ofKafka]]))
    })
  })
}
