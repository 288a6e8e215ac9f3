/** DeleteTopics: deletes topics. v5 adds error messages. From v6 on, topics can be deleted by id. */
import {
  api,
  arrayOf,
  bool,
  int16,
  int32,
  OWN_TAGS,
  type ResponseOf,
  string,
  uuid,
  ZERO_UUID,
} from '../schema.ts'

export const DeleteTopics = api(20, 'DeleteTopics', {
  versions: [1, 6],
  flexibleSince: 4,
  request: {
    topics: arrayOf({ name: string.nullable().default(null), topicId: uuid })
      .since(6)
      .default([]),
    topicNames: arrayOf(string).until(5).default([]),
    timeoutMs: int32,
    /** Loggerhead's own: a person knows that these topics hold the state of a service. */
    isConfirmed: bool.since(4).tagged(OWN_TAGS),
  },
  response: {
    throttleTimeMs: int32.default(0),
    responses: arrayOf({
      name: string.nullable(6),
      topicId: uuid.since(6).default(ZERO_UUID),
      errorCode: int16,
      errorMessage: string.since(5).nullable().default(null),
    }),
  },
})

export type DeletableTopicResult = ResponseOf<typeof DeleteTopics>['responses'][number]
