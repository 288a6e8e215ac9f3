/** Starts brokers on which the application needs TLS, a login and ACLs. The harness needs none. */
import { CreateAcls } from '../../../src/protocol/messages/create-acls.ts'
import { freePort } from '../../../test/support/harness/process.ts'
import { authority, type Recipe, tlsSettings } from '../../brokers.ts'
import type { Bench } from '../bench.ts'
import { connect } from '../client.ts'

export const applicationLogin = { authority, user: 'application', password: 'secret' }
const { user, password } = applicationLogin

const settings = {
  ...tlsSettings,
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.sasl_ssl.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required user_${user}="${password}";`,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

const [TOPIC, GROUP, PREFIXED, READ, WRITE, ALLOW] = [2, 3, 4, 3, 4, 3]

/** Returns the broker, and how the application reaches the topics and groups whose names have a prefix. */
export async function startSecured(bench: Bench, recipe: Recipe, prefix: string) {
  const address = `127.0.0.1:${await freePort()}`
  const broker = await bench.started({ ...recipe, otherListener: `SASL_SSL://${address}`, settings })
  const allow = (resourceType: number, operation: number) => ({
    resourceType,
    resourceName: prefix,
    resourcePatternType: PREFIXED,
    principal: `User:${user}`,
    host: '*',
    operation,
    permissionType: ALLOW,
  })
  await using client = connect(broker)
  const creations = [allow(TOPIC, WRITE), allow(TOPIC, READ), allow(GROUP, READ)]
  const { results } = await client.askController(CreateAcls, { creations })
  const refused = results.find(({ errorCode }) => errorCode !== 0)
  if (refused) throw new Error(`${broker.kind} refused an ACL: ${refused.errorMessage}`)
  return { broker, access: { address, login: applicationLogin } }
}
