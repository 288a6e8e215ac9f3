import { expect, test } from 'vitest'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { LEVEL_FEATURE, NEWEST_LEVEL } from '../../cluster/metadata/feature-level.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { DescribeGroups } from '../../protocol/messages/describe-groups.ts'
import { DescribeUserScramCredentials } from '../../protocol/messages/describe-user-scram-credentials.ts'
import { FindCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { UpdateFeatures } from '../../protocol/messages/update-features.ts'

const UPGRADE = 1
const SAFE_DOWNGRADE = 2
const UNSAFE_DOWNGRADE = 3

async function finalizedLevel(client: RawClient): Promise<number> {
  const body = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
  const { supportedFeatures, finalizedFeatures } = await client.request(ApiVersions, 4, body)
  expect(supportedFeatures.map(({ name }) => name)).toEqual([
    'metadata.version',
    LEVEL_FEATURE,
    'transaction.version',
    'group.version',
    'streams.version',
    'share.version',
  ])
  expect(finalizedFeatures.map(({ name }) => name)).toEqual(supportedFeatures.map(({ name }) => name))
  const level = finalizedFeatures[0]!.maxVersionLevel
  expect(supportedFeatures[0]).toMatchObject({ minVersion: level, maxVersion: level })
  return level
}

async function update(
  client: RawClient,
  version: number,
  feature: string,
  level: number,
  upgradeType = UPGRADE,
) {
  const answer = await client.request(UpdateFeatures, version, {
    featureUpdates: [
      {
        feature,
        maxVersionLevel: level,
        ...(version === 0 ? { allowDowngrade: upgradeType !== UPGRADE } : { upgradeType }),
      },
    ],
  })
  // Up to version 1, the response has a result for each feature, unless the whole request has failed.
  const isListed = version < 2 && answer.errorCode === ErrorCode.NONE
  expect(answer.results).toEqual(
    isListed ? [{ feature, errorCode: ErrorCode.NONE, errorMessage: 'NONE' }] : [],
  )
  return answer.errorCode
}

test.each([0, 1, 2])('version %i accepts the present level, and refuses every other one', async version => {
  const { client } = await startLiveBroker()
  const level = await finalizedLevel(client)
  for (const upgradeType of [UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE]) {
    expect(await update(client, version, 'metadata.version', level, upgradeType)).toBe(ErrorCode.NONE)
    for (const other of [level - 1, level + 1, 0, -1]) {
      const errorCode = await update(client, version, 'metadata.version', other, upgradeType)
      expect(errorCode).toBe(ErrorCode.INVALID_UPDATE_VERSION)
    }
  }
  expect(await finalizedLevel(client)).toBe(level)
})

test.each([0, 1, 2])('version %i refuses unknown features', async version => {
  const { client } = await startLiveBroker()
  expect(await update(client, version, 'no.such.feature', 1)).toBe(ErrorCode.INVALID_UPDATE_VERSION)
  expect(await update(client, version, 'no.such.feature', 0)).toBe(ErrorCode.INVALID_UPDATE_VERSION)
})

test.each([0, 1, 2])('version %i never lowers the feature level', async version => {
  const { client } = await startLiveBroker()
  expect(await update(client, version, LEVEL_FEATURE, NEWEST_LEVEL)).toBe(ErrorCode.NONE)
  for (const upgradeType of [UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE])
    for (const other of [NEWEST_LEVEL - 1, NEWEST_LEVEL + 1, 0])
      expect(await update(client, version, LEVEL_FEATURE, other, upgradeType)).toBe(
        ErrorCode.INVALID_UPDATE_VERSION,
      )
})

test('refuses an unknown type of update, and all updates when one is invalid', async () => {
  const { client } = await startLiveBroker()
  const level = await finalizedLevel(client)
  expect(await update(client, 2, 'metadata.version', level, 9)).toBe(ErrorCode.INVALID_UPDATE_VERSION)
  const featureUpdates = [
    { feature: 'metadata.version', maxVersionLevel: level },
    { feature: 'no.such.feature', maxVersionLevel: 3 },
  ]
  for (const validateOnly of [true, false]) {
    const answer = await client.request(UpdateFeatures, 2, { featureUpdates, validateOnly })
    expect(answer).toMatchObject({ errorCode: ErrorCode.INVALID_UPDATE_VERSION, results: [] })
    expect(answer.errorMessage).toMatch(/no\.such\.feature/)
  }
})

test('an error message can contain the longest possible feature name', async () => {
  const { client } = await startLiveBroker()
  await client.request(FindCoordinator, 0, { key: 'g' })
  const name = 'x'.repeat(32_767)
  expect(await update(client, 1, name, 1)).toBe(ErrorCode.INVALID_UPDATE_VERSION)
  const { groups } = await client.request(DescribeGroups, 6, { groups: [name] })
  expect(groups[0]!.errorMessage).toMatch(/^Group x+…$/)
  for (const users of [[{ name }], [{ name }, { name }]]) {
    const { results } = await client.request(DescribeUserScramCredentials, 0, { users })
    expect(results[0]!.errorMessage).toMatch(/: x+…$/)
  }
})
