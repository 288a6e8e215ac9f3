import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const moduleAt = (path: string) => JSON.stringify(new URL(path, import.meta.url).href)

test('a Ctrl-C that npm repeats counts once, and a later one ends the process', { tags: 'system' }, () => {
  const script = `
    import { once } from 'node:events'
    import { silentLogger } from ${moduleAt('../../base/logger.ts')}
    import { StopSignals } from ${moduleAt('./stop-signals.ts')}
    new StopSignals().first(silentLogger)
    setInterval(() => {}, 1_000)
    for (const seconds of [10, 10.1, 11]) {
      process.uptime = () => seconds
      process.kill(process.pid, 'SIGINT')
      await once(process, 'SIGINT')
      console.log('survived at ' + seconds)
    }
    process.exit(0)`
  expect(
    spawnSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' }),
  ).toMatchObject({
    stdout: 'survived at 10\nsurvived at 10.1\n',
    status: 1,
  })
})
