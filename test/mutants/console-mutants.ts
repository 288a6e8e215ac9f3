/** Holes in the defences of the console. */
import type { Mutant } from './mutant.ts'

const CONSOLE = 'src/services/console'
const API = `${CONSOLE}/api.ts`
const PIPELINE = 'src/services/api/pipeline.ts'
const PAGE = `${CONSOLE}/page.ts`
const CROSS_SITE = 'src/server/cross-site.ts'
const PORT = 'src/server/health-port.ts'
const TOKEN = 'src/security/signed-login.ts'

export const consoleMutants: readonly Mutant[] = [
  {
    breaks: 'the console takes every route for public',
    file: PIPELINE,
    text: "route.right === 'public'",
    instead: 'true',
  },
  {
    breaks: 'the console does not check the right of a route',
    file: PIPELINE,
    text: '      requireRouteRight(route.right, call, input, body)\n',
  },
  {
    breaks: 'the console acts with rights of its own',
    file: API,
    text: 'host.topics.client(caller.principal)',
    instead: "host.topics.client({ ...caller.principal, user: 'admin' })",
  },
  {
    breaks: 'a stream of the console outlives its right',
    file: API,
    text: '      this.#authorize(route, input, caller.principal)\n      yield item',
    instead: '      yield item',
  },
  {
    breaks: 'a stream of the console outlives its login',
    file: API,
    text: '        await authenticateConsole(caller.request, this.#host.auth)\n',
  },
  {
    breaks: 'the console changes things in read-only mode',
    file: PIPELINE,
    text: 'host.auth.isHttpPortReadOnly',
    instead: 'false',
  },
  {
    breaks: 'the live stream of the console runs changes',
    file: API,
    text: "if (method !== 'GET')",
    instead: 'if (false)',
  },
  {
    breaks: 'the console lets the browser keep a password',
    file: API,
    text: "'Bearer realm",
    instead: "'Basic realm",
  },
  {
    breaks: 'a download of the console is displayed',
    file: API,
    text: "'application/octet-stream'",
    instead: "'text/html'",
  },
  {
    breaks: 'the console takes a change from a form',
    file: 'src/services/api/input.ts',
    text: '/^application\\/json *(?:;|$)/i',
    instead: '/./',
  },
  {
    breaks: 'the console is served although it is off',
    file: 'src/server/served-broker.ts',
    text: "!start.config.value('loggerhead.console.enable')",
    instead: 'false',
  },
  { breaks: 'the console can be framed', file: PAGE, text: `  "frame-ancestors 'none'",\n` },
  {
    breaks: 'the console runs inline scripts',
    file: PAGE,
    text: `"script-src 'self'"`,
    instead: `"script-src 'self' 'unsafe-inline'"`,
  },
  {
    breaks: 'the console sets a cookie',
    file: PAGE,
    text: 'const HEADERS = {',
    instead: "const HEADERS = { 'set-cookie': 'seen=1',",
  },
  {
    breaks: 'the console shows invisible characters as they are',
    file: 'ui/main.tsx',
    text: 'visible(props)',
    instead: 'props',
  },
  {
    breaks: 'an export of the console has formulas',
    file: 'src/client/records/record-files.ts',
    text: `.test(text) ? "'" : ''`,
    instead: ".test(text) ? '' : ''",
  },
  {
    breaks: 'a token of the console never expires',
    file: TOKEN,
    text: 'ageMs >= lifetimeMs || ',
  },
  {
    breaks: 'a token of the store opens the console',
    file: TOKEN,
    text: '[text, purpose, ',
    instead: '[text, ',
  },
  {
    breaks: 'a token of the console survives its password',
    file: TOKEN,
    text: ", credential?.storedKey.toString('base64')]",
    instead: ']',
  },
  {
    breaks: 'a token of the console counts where its password does not',
    file: 'src/server/sessions.ts',
    text: ' || !takesPasswords(host)',
  },
  {
    breaks: 'another port of the machine can use the console',
    file: 'src/services/port.ts',
    text: "site !== 'same-origin' && site !== 'none'",
    instead: "site === 'cross-site'",
  },
  {
    breaks: 'a link of another site reaches the API of the console',
    file: CROSS_SITE,
    text: 'isRead && path === pagePath',
    instead: 'isRead',
  },
  {
    breaks: 'ACLs without logins open the console to DNS rebinding',
    file: PORT,
    text: 'admissionPolicyOf(running() ?? { config, settings: config }).needsLogin',
    instead: "config.value('authorizer.class.name') !== ''",
  },
  {
    breaks: 'the tabs of the console keep health checks out',
    file: PORT,
    text: 'evicts: {',
    instead: 'unused: {',
  },
]
