// biome-ignore-all lint/suspicious/noTemplateCurlyInString: JAAS files have this syntax
import { expect, test } from 'vitest'
import { parseJaasFile } from './jaas-file.ts'

const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule'
const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule'

function usersOf(options: string, properties: Record<string, string> = {}) {
  const sections = parseJaasFile(
    `KafkaServer {\n${PLAIN} required\n${options};\n};`,
    new Map(Object.entries(properties)),
  )
  return Object.fromEntries(sections.get('KafkaServer')!)
}

test('each section has the users of its module for PLAIN, and of no other', () => {
  const file = `
    KafkaServer {
      ${SCRAM} required username="broker" password="b" user_mallory="m";
      ${PLAIN} required username="broker" password="b" user_alice="a" user_bob = b;
    };
    KafkaClient { ${SCRAM} required; };`
  const users = new Map([
    ['alice', 'a'],
    ['bob', 'b'],
  ])
  expect([...parseJaasFile(file, new Map())]).toEqual([
    ['KafkaServer', users],
    ['KafkaClient', undefined],
  ])
})

test('a user in a comment cannot log in', () => {
  expect(usersOf('// user_old="x"\n/* user_older="y"\n */ user_alice="a" // it\'s new\n')).toEqual({
    alice: 'a',
  })
})

test('a password may contain anything that the syntax uses', () => {
  const options = String.raw`user_a="//;}; /*" user_b="say \"user_c=d\" \\" user_e='*/"'`
  expect(usersOf(options)).toEqual({ a: '//;}; /*', b: 'say "user_c=d" \\', e: '*/"' })
})

test('a password may name a system property, and never stands for itself then', () => {
  expect(usersOf('user_a="${pw}!"', { pw: 'secret' })).toEqual({ a: 'secret!' })
  expect(() => usersOf('user_a="${pw}"')).toThrow(
    'line 3: a password names a property that no -D option sets',
  )
})

test.each([
  [`KafkaServer {\n${PLAIN} required user_a="secret"\n};`, 'line 3: expected ;'],
  [`KafkaServer {\n${PLAIN} required user_a="secret;\n};`, 'line 2: expected a name or a value'],
  [`KafkaServer {\n${PLAIN} required; /* user_a="secret";\n};`, 'line 2: expected a name or a value'],
  [`KafkaServer {\n${PLAIN} required user_a="secret";\n`, 'line 2: expected a name or a value'],
])('a mistake is reported with its line, and without the text: %#', (file, message) => {
  expect(() => parseJaasFile(file, new Map())).toThrow(new RegExp(`^${message}$`))
})
