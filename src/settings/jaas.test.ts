// biome-ignore-all lint/suspicious/noTemplateCurlyInString: JAAS files have this syntax
import { expect, test } from 'vitest'
import { formatJaasUsers, jaasUsers, parseJaasFile } from './jaas.ts'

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
  [`KafkaServer {};\nKafkaServer {};`, 'line 2: an earlier section has the same name'],
])('a mistake is reported with its line, and without the text: %#', (file, message) => {
  expect(() => parseJaasFile(file, new Map())).toThrow(new RegExp(`^${message}$`))
})

// Kafka's `JaasContext` reads the same users from these options.
test.each([
  ['username="admin" password="own" user_admin="own" user_bob=plain', { admin: 'own', bob: 'plain' }],
  ['user_a="a" /* user_former="gone" */', { a: 'a' }],
  ['/* user_b="b"\n user_c="c" */ user_a="a" // user_d="d"\r user_e="e"', { a: 'a', e: 'e' }],
  ["user_till='milk' user_b=' user_c=\"c\"'", { till: 'milk', b: ' user_c="c"' }],
  ['password=" user_b=b " "user_a@example.org"="a"', { 'a@example.org': 'a' }],
  [String.raw`user_a="\t\n\a\101\4000\q\'\u0041"`, { a: "\t\n\x07A 00q'u0041" }],
])('the setting and a file have the same users: %j', (options, users) => {
  expect(Object.fromEntries(jaasUsers(`${PLAIN} required ${options};`))).toEqual(users)
  expect(usersOf(options)).toEqual(users)
})

test('the setting has no user from another module, and none with an empty password', () => {
  expect(jaasUsers(`${SCRAM} required user_a="a";`).size).toBe(0)
  expect(jaasUsers(`${PLAIN} required user_a="";`).size).toBe(0)
})

test('the last semicolon of the setting may be missing, but not in a comment', () => {
  expect(jaasUsers(`${PLAIN} required user_a="a"`).get('a')).toBe('a')
  expect(() => jaasUsers(`${PLAIN} required user_a=pass//word;`)).toThrow('expected ;')
})

test('any user survives the way from a file into the setting', () => {
  const users = new Map([['a b/"c"', 'line\r\nbreak \\n "x" /*']])
  expect(jaasUsers(formatJaasUsers(users))).toEqual(users)
})
