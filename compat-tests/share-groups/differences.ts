/** Lists the part of `../differences.ts` that is about share groups. */
import type { Difference } from '../differences.ts'

/** Returns differences of one scenario that have the same reason. */
const differ = (
  scenario: string,
  reason: string,
  ...values: [path: string | RegExp, kafka: unknown, loggerhead: unknown][]
): Difference[] => values.map(([path, kafka, loggerhead]) => ({ scenario, path, kafka, loggerhead, reason }))

const share = (title: string) => `raw share groups > ${title}`
const delivery = (title: string) => `raw share delivery > ${title}`
const notInitialized = delivery('refuses partitions that do not exist, or that the group does not have')
const storedState = share('stores the state of a share partition, and fences old epochs')
const reasoned = 'Apache Kafka returns an internal error; the specific error is more useful to a client'
const odd = (api: string) => `odd values > ${api}`
const withMessage = 'has a message that says what is wrong'
const rejoins = 'with this error, a member whose group is gone joins again'
const INVALID_BATCH = /acknowledgeTypes (?!= [0-3]$)|firstOffset = (?!-1$)|lastOffset = -/
const noMarkers = 'finishes the markers of transactions itself; Apache Kafka leaves them to the client'

/** In the first four scenarios, Apache Kafka loses or delays what its users need. */
export const shareGroups: readonly Difference[] = [
  differ(
    delivery('delivers what was sent while a worker restarted before its first acknowledgement'),
    'stores the start offset before it answers the first fetch',
    ['after', 'nothing', '2-4'],
  ),
  differ(
    delivery('limits the records under way, and goes on beside a slow one'),
    'the window counts unfinished records, and not the offsets after the oldest of them',
    ['besideTheSlowOne.1', 'nothing', '100-149'],
    ['afterIt.1', '100-149', 'nothing'],
  ),
  differ(
    delivery('keeps a record until its dead letter can be written'),
    'Apache Kafka drops a record whose dead letter has no topic',
    ['letters', '1', '0 1'],
  ),
  differ(delivery('copies a record into its dead letter'), 'a record that is sent again needs its headers', [
    'letter.headers.trace',
    undefined,
    'abc',
  ]),
  differ(delivery('opens, counts and closes a session'), reasoned, [
    'invalid.noGroup.1',
    'UNKNOWN_SERVER_ERROR, nothing',
    'all: INVALID_REQUEST',
  ]),
  differ(delivery('acquires whole batches, or an exact number of records'), reasoned, [
    'unknownMode',
    'all: UNKNOWN_SERVER_ERROR',
    'all: INVALID_REQUEST',
  ]),
  differ(notInitialized, reasoned, [
    /^un\w+\.0$/,
    'UNKNOWN_SERVER_ERROR, nothing',
    'UNKNOWN_TOPIC_OR_PARTITION, nothing',
  ]),
  differ(notInitialized, 'the partition exists, and the member has no lock in it', [
    /^un\w+\.1$/,
    'UNKNOWN_TOPIC_OR_PARTITION',
    'INVALID_RECORD_STATE',
  ]),
  differ(delivery('delivers transactions with read_uncommitted'), noMarkers, [
    'whileOpen.acquired',
    '0-8',
    '0-1 3-4 6-8',
  ]),
  differ(delivery('delivers transactions with read_committed'), noMarkers, [
    'whileOpen.acquired',
    '2-5',
    '3-4',
  ]),
  differ(share('refuses invalid heartbeats'), rejoins, [
    'unknownGroup',
    'GROUP_ID_NOT_FOUND',
    'UNKNOWN_MEMBER_ID',
  ]),
  differ(
    share('joins, keeps and removes a single member'),
    'the first heartbeat waits until its partitions are initialized',
    ['joined.0', 'nothing', 'a×2'],
  ),
  differ(
    share('accepts the previous epoch, and fences all others'),
    'the response that the member has missed may have had an assignment',
    ['previous.0', 'as before', 'a×1'],
  ),
  differ(
    share('lets members share a partition, and follows their topics'),
    'a partition gets three members if the group has that many, so that one busy member does not stop it',
    [/^grown\./, 'a×2', 'a×4'],
  ),
  differ(
    share('lets members share a partition, and follows their topics'),
    'a topic for which members have waited is read from its start, so that they miss nothing',
    ['offsets.0', 'b-0 from -1, lag -1', 'b-0 from 0, lag 0'],
  ),
  differ(
    share('describes and lists a group'),
    'older tools can describe a share group; Apache Kafka tells them that it is dead',
    ['asClassic.0', 'NONE Dead, 0 members', 'NONE Stable, 1 members'],
  ),
  differ(
    share('describes offsets'),
    'refuses an empty group id, as the other APIs for share groups do',
    ['noGroup.0', undefined, 'INVALID_GROUP_ID'],
    ['noGroup', '(empty list)', undefined],
  ),
  differ(share('alters offsets'), 'a lag is never negative', [
    'described.0',
    'a-0 from 100, lag -90',
    'a-0 from 100, lag 0',
  ]),
  differ(storedState, 'each partition of a request has a result', [
    /^noGroup\./,
    'no result',
    'INVALID_REQUEST',
  ]),
  differ(storedState, 'all five APIs have the same error for a partition that does not exist', [
    /^unknown\w+\.[12]$/,
    'INVALID_REQUEST',
    'UNKNOWN_TOPIC_OR_PARTITION',
  ]),
  differ(odd('FindCoordinator'), withMessage, [
    'keyType = 2',
    'v1–3: top 42!; v4–6: 42',
    'v1–3: top 42!; v4–6: 42!',
  ]),
  differ(odd('ShareGroupHeartbeat'), rejoins, [/^memberEpoch = [12]/, 'top 69!', 'top 25!']),
  differ(odd('ShareGroupHeartbeat'), withMessage, [/^memberId = (""|'x')/, 'top 42', 'top 42!']),
  differ(
    odd('ShareGroupDescribe'),
    withMessage,
    ['groupIds = ""', '24', '24!'],
    ['groupIds = "" beside a valid one', '0 24', '0 24!'],
  ),
  ...['ShareFetch', 'ShareAcknowledge'].flatMap(api => [
    differ(odd(api), 'an empty group id can have no session', ['groupId = ""', 'top 122', 'top 42!']),
    differ(
      odd(api),
      withMessage,
      [/^(groupId = null|memberId = (""|'x'|null))/, 'top 42', 'top 42!'],
      [/^shareSessionEpoch = -?2/, 'top 123', 'top 123!'],
    ),
  ]),
  differ(odd('ShareFetch'), withMessage, [/^(isRenewAck = true|shareSessionEpoch = 0)/, 'top 42', 'top 42!']),
  differ(odd('ShareFetch'), reasoned, [/^shareAcquireMode = (?![01]$)/, 'top -1', 'top 42!']),
  differ(
    odd('ShareAcknowledge'),
    withMessage,
    ['shareSessionEpoch = 0', 'top 123', 'top 123!'],
    [INVALID_BATCH, '42', '42!'],
  ),
  differ(
    odd('ShareAcknowledge'),
    'refuses all acknowledgements of a partition if their offsets do not ascend from 0 on',
    [/firstOffset = -1$/, '0', '42!'],
    [/acknowledgementBatches twice$/, '121!', '42!'],
  ),
  differ(
    odd('AlterShareGroupOffsets'),
    reasoned,
    [/partitionIndex = -\d+$/, 'top -1!', '3!'],
    [/partitionIndex = -\d+ beside/, 'top -1!', '0 3!'],
  ),
  differ(
    odd('DescribeShareGroupOffsets'),
    reasoned,
    ['groups.groupId = ""', '-1!', '24!'],
    ['groups.groupId = "" beside a valid one', '-1! 0 0', '0 0 24!'],
    ['groups.topics.partitions = []', '-1!', '0'],
  ),
].flat()
