/** The list of the groups of all types. */
import { useLive } from '../../data/hooks.ts'
import { useView } from '../../data/view.ts'
import { plural } from '../../parts/format.ts'
import { Card, Empty, Notice, Page } from '../../parts/layout.tsx'
import { SilentBrokers } from '../../parts/silent.tsx'
import { Filter, useListing } from '../../parts/table.tsx'
import { Command } from '../overview/command.tsx'
import { GroupList } from './columns.tsx'

export default function Groups() {
  const listing = useListing()
  const query = useLive('GET /groups', { ...listing, sort: useView().parameters.sort })
  const { total, silent = [], isIncomplete } = query.data ?? {}
  return (
    <Page title="Groups" about="Consumer groups and their lag.">
      <SilentBrokers silent={silent} />
      {isIncomplete && (
        <Notice tone="bad">Some groups currently have no coordinator and are missing from this list.</Notice>
      )}
      <Card
        title={total === undefined ? 'Groups' : plural(total, 'group')}
        actions={<Filter label="Filter groups" />}
      >
        <GroupList query={query}>
          {listing.filter ? (
            <Empty icon="search" title="No matching groups" />
          ) : (
            <Empty icon="groups" title="No groups yet">
              The consumers in a group share the partitions of their topics, and the group stores their
              offsets. To start one, run:
              <Command>npx loggerhead consume greetings --group readers</Command>
            </Empty>
          )}
        </GroupList>
      </Card>
    </Page>
  )
}
