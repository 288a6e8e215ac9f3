import { createHmac } from 'node:crypto'
import { expect, test } from 'vitest'
import type { ConsoleFixture } from '../../../../../test/support/fixtures/console-fixture.ts'
import { aclOf, type Grant } from '../../../../../test/support/fixtures/console-users.ts'
import { playS3, type SendS3 } from '../../../../../test/support/fixtures/s3-fixture.ts'
import { createAccessKey } from '../../../../client/admin/access-keys.ts'
import { deleteAcls } from '../../../../client/admin/acls.ts'

/** Plays a story with the bucket `photos`, in which `admin` and `ann` sign their requests (version 2). */
function play(
  rights: Grant[],
  story: (admin: SendS3, ann: SendS3, fixture: ConsoleFixture) => Promise<void>,
) {
  const options = {
    users: { ann: rights },
    settings: { 'delegation.token.secret.key': 'a long random text' },
  }
  return playS3(async (s3, fixture) => {
    const { client } = fixture.cluster
    const signerOf = async (user: string): Promise<SendS3> => {
      const key = await createAccessKey(client, user)
      return (line, { headers = {}, ...rest } = {}) => {
        const [method, path] = line.split(' ')
        const date = new Date(client.clock.wall()).toUTCString()
        const text = [method, '', '', date, ...Object.entries(headers).map(entry => entry.join(':')), path]
        const mac = createHmac('sha1', key.secretAccessKey).update(text.join('\n')).digest('base64')
        return s3(line, {
          ...rest,
          headers: { ...headers, date, authorization: `AWS ${key.accessKeyId}:${mac}` },
        })
      }
    }
    const admin = await signerOf('admin')
    await admin('PUT /photos')
    await story(admin, await signerOf('ann'), fixture)
  }, options)
}

test('a public object shows its tags only to users with READ, also in copies', () =>
  play(['ALL TOPIC __bucket.own', 'WRITE TOPIC __bucket.photos'], async (admin, ann, fixture) => {
    const Statement = [
      { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*' },
    ]
    await admin('PUT /photos?policy', { body: JSON.stringify({ Version: '2012-10-17', Statement }) })
    await admin('PUT /photos/a', { headers: { 'x-amz-tagging': 'customer=secret' } })
    await ann('PUT /own')
    const tagsOfCopy = async (path: string) => {
      expect((await ann(`PUT ${path}`, { headers: { 'x-amz-copy-source': 'photos/a' } })).status).toBe(200)
      return (await admin(`GET ${path}?tagging`)).all('Value')
    }
    const seen = async () => [
      await tagsOfCopy('/own/b'),
      await tagsOfCopy('/photos/b'),
      (await ann('GET /photos/a')).headers['x-amz-tagging-count'],
    ]
    expect(await seen()).toEqual([[], [], undefined])
    await fixture.grant({ ann: ['READ TOPIC __bucket.photos'] })
    expect(await seen()).toEqual([['secret'], ['secret'], '1'])
  }))

test('lifecycle rules need the right to delete', () =>
  play(['ALTER_CONFIGS TOPIC __bucket.photos'], async (_, ann, fixture) => {
    const body =
      '<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>'
    expect((await ann('PUT /photos?lifecycle', { body })).code).toBe('AccessDenied')
    await fixture.grant({ ann: ['DELETE TOPIC __bucket.photos'] })
    expect((await ann('PUT /photos?lifecycle', { body })).status).toBe(200)
  }))

test('notifications show keys only while their user may list the bucket', () =>
  play(['ALTER_CONFIGS TOPIC __bucket.photos', 'WRITE TOPIC events'], async (admin, ann, fixture) => {
    const { cluster } = fixture
    const listing = 'DESCRIBE TOPIC __bucket.photos'
    const body =
      '<NotificationConfiguration><TopicConfiguration><Topic>arn:loggerhead:kafka:::events</Topic><Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>'
    const endAfterPut = async () => {
      await admin('PUT /photos/a')
      await cluster.pause(2_000)
      return cluster.partitionOn(1, 'events').highWatermark
    }
    await fixture.createTopic('events')
    expect((await ann('PUT /photos?notification', { body })).code).toBe('AccessDenied')
    await fixture.grant({ ann: [listing] })
    await ann('PUT /photos?notification', { body })
    expect(await endAfterPut()).toBe(2)
    await deleteAcls(cluster.client, [aclOf('ann', listing)])
    expect(await endAfterPut()).toBe(2)
  }))
