/** Tells why groups have rebalanced: the last cause for each group, or the whole story of one. */
import type { ComponentChildren } from 'preact'
import type { Output } from '../../data/api.ts'
import { useLive } from '../../data/hooks.ts'
import { href, useView } from '../../data/view.ts'
import { formatCount, formatDuration, formatTime } from '../../parts/format.ts'
import { Card, Empty, Loaded, Page, Stats } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { type Column, Filter, Table, useListing } from '../../parts/table.tsx'
import { Command } from '../overview/command.tsx'
import { Duration, Timeline } from './timeline.tsx'
import { type Rebalance, Sentence, wordsOf } from './words.tsx'

type Listing = Output<'GET /rebalances'>

export default function Rebalances() {
  const { group } = useView().parameters
  return group === undefined ? <AllGroups /> : <OneGroup group={group} />
}

const COLUMNS: Column<Listing['groups'][number]>[] = [
  {
    title: 'Group',
    cell: ({ group }) => (
      <a class="clip" href={href('rebalances', { group })}>
        {group}
      </a>
    ),
  },
  { title: 'Latest', cell: ({ beganAt }) => formatTime(beganAt) },
  {
    title: 'Cause',
    kind: 'wide',
    cell: ({ cause }) => (
      <>
        <span class={`why-dot ${wordsOf(cause).tone}`} /> <Sentence step={cause} />
      </>
    ),
  },
  { title: 'Duration', kind: 'number', cell: row => <Duration {...row} /> },
  { title: 'Moved', kind: 'number', cell: ({ moved }) => formatCount(moved) },
  { title: 'Rebalances', kind: 'number', cell: ({ count }) => formatCount(count) },
]

function AllGroups() {
  const { filter } = useListing()
  const query = useLive('GET /rebalances', { filter })
  return (
    <Page
      title="Rebalances"
      about="Why each consumer group rebalanced, and how long it took."
      actions={<Filter label="Filter groups" />}
    >
      <Loaded query={query}>
        {listing => (
          <Remembered {...listing}>
            <Card>
              <Table
                label="Groups"
                rows={listing.groups}
                columns={COLUMNS}
                keyOf={({ group }) => group}
                empty={
                  <Empty
                    icon="rebalances"
                    title={filter ? 'No matching group has rebalanced' : 'No rebalances yet'}
                  >
                    A group rebalances when a consumer joins or leaves. Run this command in two terminals,
                    then stop one:
                    <Command>npx loggerhead consume greetings --group readers</Command>
                  </Empty>
                }
              />
            </Card>
            {listing.hasMore && (
              <p class="muted">Only the most recent groups are listed. Use the filter to find others.</p>
            )}
          </Remembered>
        )}
      </Loaded>
    </Page>
  )
}

function OneGroup({ group }: { group: string }) {
  const query = useLive('GET /group/rebalances', { group }, 1_000)
  return (
    <Page
      title={group}
      about="The cause and outcome of each rebalance."
      parent={{ title: 'Rebalances', href: href('rebalances') }}
      actions={
        <a class="button" href={href('group', { name: group })}>
          Members and lag
        </a>
      }
    >
      <Loaded query={query}>
        {({ rebalances, ...memory }) => (
          <Remembered {...memory}>
            {rebalances.length > 0 && <Summary rebalances={rebalances} />}
            <Card>
              {rebalances.length > 0 ? (
                <Timeline rebalances={rebalances} />
              ) : (
                <Empty icon="rebalances" title="This group has not rebalanced">
                  Rebalances appear here as soon as a consumer joins or leaves.
                </Empty>
              )}
            </Card>
          </Remembered>
        )}
      </Loaded>
    </Page>
  )
}

function Summary({ rebalances }: { rebalances: readonly Rebalance[] }) {
  const durations = rebalances.map(({ durationMs }) => durationMs).sort((a, b) => a - b)
  const failures = rebalances.filter(({ steps }) => steps.some(step => wordsOf(step).tone === 'bad')).length
  return (
    <Stats
      items={[
        {
          label: 'Rebalances',
          value: rebalances.length,
          note: `since ${formatTime(rebalances.at(-1)!.beganAt)}`,
        },
        {
          label: 'With failures',
          value: failures,
          tone: failures > 0 ? 'bad' : undefined,
          note: 'such as a timeout',
        },
        { label: 'Median duration', value: formatDuration(durations[durations.length >> 1]) },
        { label: 'Longest', value: formatDuration(durations.at(-1)) },
      ]}
    />
  )
}

/** Says what the history may lack. */
function Remembered({
  since,
  silent,
  children,
}: Pick<Listing, 'since' | 'silent'> & { children: ComponentChildren }) {
  return (
    <>
      <SilentBrokers silent={silent} />
      {children}
      <p class="muted">
        Brokers keep up to 50 rebalances of each group in memory. Showing rebalances since {formatTime(since)}
        .
      </p>
    </>
  )
}
