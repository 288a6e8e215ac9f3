/**
 * Describes the scenario that all libraries play, and starts those that are not for JavaScript. Each program
 * takes the name of a bucket, and prints a line `STEP: RESULT` for each step.
 */
import { join } from 'node:path'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { ensureJars, jarPath } from '../../test/support/harness/maven-jars.ts'
import { pythonMissing } from '../support/python.ts'
import { pythonWith } from '../support/python-packages.ts'
import type { Client, Outcome } from './s3-suite.ts'

export const libraryOutcome = {
  'names in pages of two': 'a b+c|dir/sub/x|dir/ü&<|e%2F',
  prefixes: 'dir/',
  range: '2345',
  metadata: 'text/plain ann',
  'missing object': 'NoSuchKey',
  'second creation': 'PreconditionFailed',
  // The ETag is that of 11 MiB in parts of 5 MiB. Byte n has the value n modulo 251.
  multipart: 'af35a684675c366900bb097be2dffe92-3',
  'multipart is read back': 'true',
  copy: '0123456789',
  'presigned GET': '200 0123456789',
  'wrong secret': 'SignatureDoesNotMatch',
  'objects after deletion': '0',
}

const here = import.meta.dirname

export const python = async (requirements: string) => ['env', ...(await pythonWith(join(here, requirements)))]

function library(name: string, command: () => Promise<string[]>, missing?: string, more?: Outcome): Client {
  const play: Client['play'] = async ({ run, bucket }) => {
    const lines = (await run([...(await command()), bucket])).split('\n')
    return Object.fromEntries(lines.map(line => line.split(': ')))
  }
  return { name, outcome: { ...libraryOutcome, ...more }, missing, play }
}

export const boto3 = library(
  'boto3',
  async () => [...(await python('requirements.txt')), join(here, 'boto3_steps.py')],
  pythonMissing,
  {
    'signature of presigned URLs': 'V2',
    'presigned PUT': '200 sent',
    'changed presigned URL': '403',
    versions: 'second first',
    'after a delete marker': 'NoSuchKey first',
  },
)

const jars = { name: 'aws-sdk-s3-2.61.10', artifacts: ['software.amazon.awssdk:s3:2.61.10'] }

export const javaSdk = library('the SDK for Java', async () => {
  await ensureJars(jars)
  return ['java', '-XX:TieredStopAtLevel=1', '-cp', jarPath(jars), join(here, 'S3Steps.java')]
})

const go = (name: string) => async () => [await goProgram(name, join(here, 'go'))]

export const goSdk = library('the SDK for Go', go('aws-sdk'), goMissing)
export const minioGo = library('minio-go', go('minio'), goMissing)
