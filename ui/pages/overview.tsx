/** The first page: the state of the cluster at a glance. */
import { session } from '../data/session.ts'
import { Card, Facts, Page } from '../parts/layout.tsx'

export default function Overview() {
  const { clusterId, nodeId } = session.value!
  return (
    <Page title="Overview">
      <Card title="This broker">
        <Facts items={{ Cluster: <code>{clusterId}</code>, Broker: nodeId }} />
      </Card>
    </Page>
  )
}
