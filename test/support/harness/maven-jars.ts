/** Downloads jars with Maven into the user's cache folder, unless they are already there. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { cacheFolder, ensureCached } from './cache-folder.ts'
import { runOrThrow } from './process.ts'

export interface JarSet {
  /** The name of the folder for the jars, including their version. */
  name: string
  /** The artifacts as `group:artifact:version`. Their dependencies are downloaded too. */
  artifacts: readonly string[]
  /** Other files to create in the folder. The keys are the file names, and the values are the texts. */
  files?: Readonly<Record<string, string>>
}

export const jarFolder = ({ name }: JarSet) => join(cacheFolder, name)

/** Returns the class path for `java -cp`. */
export const jarPath = (set: JarSet) => join(jarFolder(set), 'libs', '*')

export function ensureJars(set: JarSet): Promise<void> {
  return ensureCached(jarFolder(set), async partial => {
    await mkdir(partial, { recursive: true })
    for (const [name, text] of Object.entries({ ...set.files, 'pom.xml': pomOf(set) }))
      await writeFile(join(partial, name), text)
    const options = ['-DincludeScope=runtime', `-DoutputDirectory=${join(partial, 'libs')}`]
    await runOrThrow('mvn', ['-q', '-B', 'dependency:copy-dependencies', ...options], {
      cwd: partial,
      timeoutMs: 600_000,
    })
  })
}

function pomOf({ name, artifacts }: JarSet): string {
  const dependencies = artifacts.map(artifact => {
    const [group, id, version] = artifact.split(':')
    return `    <dependency><groupId>${group}</groupId><artifactId>${id}</artifactId><version>${version}</version></dependency>\n`
  })
  return `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>loggerhead</groupId><artifactId>${name}</artifactId><version>1</version>
  <dependencies>
${dependencies.join('')}  </dependencies>
</project>
`
}
