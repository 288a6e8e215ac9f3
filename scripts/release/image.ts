/**
 * Builds the container image for this machine's architecture, starts it, and saves it as a file.
 *
 * Where the official image of Node cannot be pulled, the image is built and checked on a stand-in. That image
 * is never saved, because the stand-in has this machine's settings for npm.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { baseImage, openEngine } from '../../compat-tests/docker/engine.ts'
import { folder, outputOf, root, version } from './release.ts'

const docker = (...args: string[]) => outputOf('docker', args)

export async function buildImage(): Promise<string> {
  const official = /^ARG NODE_IMAGE=(.*)$/m.exec(readFileSync(join(root, 'docker/Dockerfile'), 'utf8'))![1]!
  const engine = await openEngine()
  try {
    if (engine.host) process.env.DOCKER_HOST = engine.host
    const base = await baseImage(official, 'loggerhead-release-base', engine.folder)
    const tag = base === official ? `loggerhead:${version}` : 'loggerhead:on-stand-in'
    const labels = { version, revision: outputOf('git', ['rev-parse', 'HEAD']) }
    docker(
      ...['build', '--file', 'docker/Dockerfile', '--tag', tag, '--network=host'],
      `--build-arg=NODE_IMAGE=${base}`,
      ...Object.entries(labels).map(([name, value]) => `--label=org.opencontainers.image.${name}=${value}`),
      '.',
    )
    await requireHealthy(tag)
    if (base !== official)
      throw new Error(
        `${official} cannot be pulled. The image works on a stand-in, but must not be published`,
      )
    const name = `loggerhead-${version}-image.tar`
    docker('save', '--output', join(folder, name), tag)
    return `.release/${name}, with the tag ${tag}`
  } finally {
    engine.close()
  }
}

/** Starts a container, and throws unless its own health check passes within a minute. */
async function requireHealthy(tag: string): Promise<void> {
  const container = docker('run', '--detach', tag)
  try {
    for (let second = 0; second < 60; second++) {
      if (docker('inspect', '--format={{.State.Health.Status}}', container) === 'healthy') return
      await setTimeout(1_000)
    }
    throw new Error(`the broker in the image did not become healthy:\n${docker('logs', container)}`)
  } finally {
    docker('rm', '--force', '--volumes', container)
  }
}
