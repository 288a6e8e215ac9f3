/** Takes the place of a page whose service is off, or which the user could not reach on its own port. */
import type { Output } from '../data/api.ts'
import { Card, Code, Empty, Page } from '../parts/layout.tsx'

type Service = Output<'GET /session'>['services'][number]

export function ClosedService({ title, service }: { title: string; service: Service }) {
  return (
    <Page title={title}>
      <Card>
        <Empty
          icon="warning"
          title={service.isOn ? 'You cannot access this service' : 'This service is disabled'}
        >
          <p class="sentence">
            {service.isOn
              ? service.obstacle
              : `To enable it, restart the broker with loggerhead.${service.name}.enable=true`}
            .
          </p>
          {!service.isOn && <Code>{`npx loggerhead start --enable ${service.name}`}</Code>}
        </Empty>
      </Card>
    </Page>
  )
}
