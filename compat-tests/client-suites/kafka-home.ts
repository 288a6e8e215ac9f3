/**
 * Arranges Apache Kafka's jars like its binary distribution, with `libs` and a few scripts in `bin`. Some of
 * librdkafka's tests run Kafka's tools and Java clients from there.
 */
import { mkdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { cacheFolder, ensureCached } from '../../test/support/harness/cache-folder.ts'
import {
  classpath,
  ensureKafkaJars,
  javaArguments,
  kafkaVersion,
  toolArguments,
} from '../../test/support/harness/kafka-jars.ts'

export async function ensureKafkaHome(): Promise<string> {
  await ensureKafkaJars()
  const home = join(cacheFolder, 'client-suites', `kafka-home-${kafkaVersion}`)
  const scripts = {
    'kafka-acls.sh': toolArguments('kafka-acls', ['$@']),
    'kafka-topics.sh': toolArguments('kafka-topics', ['$@']),
    'kafka-run-class.sh': javaArguments('$@', [], '$CLASSPATH'),
  }
  await ensureCached(home, async partial => {
    await mkdir(join(partial, 'bin'), { recursive: true })
    await symlink(dirname(classpath), join(partial, 'libs'))
    for (const [name, args] of Object.entries(scripts)) {
      const script = `#!/bin/sh\nexec java ${args.map(arg => `"${arg}"`).join(' ')}\n`
      await writeFile(join(partial, 'bin', name), script, { mode: 0o755 })
    }
  })
  return home
}
