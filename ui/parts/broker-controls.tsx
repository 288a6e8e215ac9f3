/** The buttons that kill, freeze and bring back a broker. They exist only in a local cluster that allows faults. */
import { change, request } from '../data/api.ts'
import { faults } from '../data/faults.ts'
import { session } from '../data/session.ts'
import { useStore } from '../data/store.ts'
import { ChangeButton, DialogButton } from './forms.tsx'

const LABELS = { kill: 'Kill', freeze: 'Freeze', restart: 'Restart', resume: 'Resume', start: 'Start' }

export function BrokerControls({ nodeId }: { nodeId: number }) {
  const brokers = useStore(faults).data?.brokers ?? []
  const actions = brokers.find(broker => broker.nodeId === nodeId)?.actions ?? []
  const other = brokers.find(broker => broker.nodeId !== nodeId && broker.state === 'running')
  if (actions.length === 0 || session.value!.isReadOnly) return null
  return (
    <div class="row broker-controls">
      {actions.map(action => {
        const button = { label: LABELS[action], name: `${LABELS[action]} broker ${nodeId}` }
        const input = { broker: nodeId, action }
        if (nodeId !== session.value!.nodeId || other?.consolePort === undefined)
          return <ChangeButton key={action} {...button} onClick={() => change('POST /outages', input)} />
        const actAndMove = async () => {
          await request('POST /outages', input)
          location.port = String(other.consolePort)
        }
        return (
          <DialogButton
            key={action}
            {...button}
            title={`Broker ${nodeId} is serving this page`}
            submit={`${button.label} and switch`}
            onSubmit={actAndMove}
          >
            <p>
              This tab will switch to the same page on broker {other.nodeId}, on port {other.consolePort}.
            </p>
          </DialogButton>
        )
      })}
    </div>
  )
}
