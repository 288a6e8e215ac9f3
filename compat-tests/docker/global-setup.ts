/**
 * Builds the image once for all suites. If there is no Docker engine, the suites are skipped with a message.
 * If the image cannot be built, the run fails. At the end, all images and containers of the run are removed.
 * An engine that this file has started is stopped.
 */
import { spawnSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestProject } from 'vitest/node'
import { baseImage, buildImage, type Engine, NoDocker, openEngine, repository } from './engine.ts'

declare module 'vitest' {
  interface ProvidedContext {
    docker: { host: string | undefined; image: string } | { missing: string }
  }
}

const name = `loggerhead-compat-${process.pid}`
/**
 * Name of the image under test. Its tag is 8.0.0, because the testcontainers modules assume that Confluent's
 * images from this version on do not use ZooKeeper.
 */
const image = `${name}:8.0.0`
const standIn = `${name}-node`
/**
 * Name of the intermediate image of the build. The image needs a name, so that it can be removed at the end.
 */
const stage = `${name}-build`

export default async function setUp(project: TestProject): Promise<() => void> {
  let engine: Engine | undefined
  try {
    engine = await openEngine()
    const { host, folder } = engine
    if (host !== undefined) process.env.DOCKER_HOST = host
    process.once('exit', removeAll)
    await build(folder)
    project.provide('docker', { host, image })
  } catch (error) {
    if (!(error instanceof NoDocker)) {
      removeAll()
      engine?.close()
      throw error
    }
    console.error(`SKIPPED docker: ${error.message}`)
    project.provide('docker', { missing: error.message })
  }
  return () => {
    if (engine) removeAll()
    engine?.close()
  }
}

async function build(folder: string): Promise<void> {
  const dockerfile = join(repository, 'docker/Dockerfile')
  const official = /^ARG NODE_IMAGE=(.+)$/m.exec(await readFile(dockerfile, 'utf8'))![1]!
  const base = await baseImage(official, standIn, folder)
  for (const target of [
    ['--target', 'build', '-t', stage],
    ['-t', image],
  ])
    await buildImage(dockerfile, repository, ['--build-arg', `NODE_IMAGE=${base}`, ...target])
}

/**
 * Removes all images and containers of this run. This matters if the engine is not a temporary one, but was
 * already running before the tests.
 */
function removeAll(): void {
  const docker = (...args: string[]) =>
    spawnSync('docker', args, { encoding: 'utf8', timeout: 60_000 }).stdout ?? ''
  const containers = docker('ps', '--all', '--quiet', '--filter', `ancestor=${image}`)
    .split('\n')
    .filter(Boolean)
  if (containers.length > 0) docker('rm', '--force', '--volumes', ...containers)
  for (const tag of [image, stage, standIn]) docker('rmi', '--force', tag)
}
