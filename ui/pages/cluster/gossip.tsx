/**
 * Draws who sees whom. A row is what one broker says, and a column is what all say about one broker. So a dead
 * broker is a column, and a split network is two blocks.
 */
import { plural } from '../../parts/format.ts'
import { Card } from '../../parts/layout.tsx'
import type { Broker } from './cluster.tsx'

/** Each state has a sign too, for those who cannot tell the colours apart. */
const STATES = {
  alive: { tone: 'good', sign: '✓', word: 'alive', text: 'alive' },
  relayed: {
    tone: 'warn',
    sign: '~',
    word: 'cut off',
    text: 'alive, but reachable only through other brokers',
  },
  suspect: { tone: 'warn', sign: '?', word: 'suspect', text: 'suspect: missed a probe' },
  dead: { tone: 'bad', sign: '✕', word: 'dead', text: 'dead' },
  left: { tone: 'plain', sign: '–', word: 'left', text: 'left: shut down cleanly' },
  silent: { tone: 'cluster-silent', sign: '', word: '', text: 'unknown: the observer is not responding' },
}
type State = keyof typeof STATES

const WORDS_UP_TO = 6
const BROKERS_MAX = 48
const FINDINGS_MAX = 5

function stateOf({ state }: Broker, nodeId: number): State {
  if (!state) return 'silent'
  const doubt = state.doubts.find(one => one.nodeId === nodeId)
  if (!doubt) return 'alive'
  // Without gossip, a broker believes its own links.
  return doubt.status === 'alive' ? 'relayed' : (doubt.status ?? 'dead')
}

export function Gossip({ brokers }: { brokers: readonly Broker[] }) {
  const doubted = new Set(brokers.flatMap(({ state }) => state?.doubts.map(({ nodeId }) => nodeId) ?? []))
  const isTroubled = ({ nodeId, state }: Broker) => Number(!state || doubted.has(nodeId))
  // Half of the room stays for healthy brokers, because they are the witnesses.
  const troubled = brokers
    .filter(isTroubled)
    .slice(0, brokers.length > BROKERS_MAX ? BROKERS_MAX / 2 : undefined)
  const shown = [...new Set([...troubled, ...brokers])]
    .slice(0, BROKERS_MAX)
    .sort((a, b) => a.nodeId - b.nodeId)
  const hasWords = shown.length <= WORDS_UP_TO
  const about = 'Each row shows how one broker sees the others, based on gossip and its own connections.'
  const part = shown.length < brokers.length ? ` Showing ${shown.length} of ${brokers.length} brokers.` : ''
  return (
    <Card title="Broker connectivity" about={about + part}>
      <div class="cluster-gossip">
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: users of a keyboard must be able to scroll it */}
        <div class="cluster-scroll" tabIndex={0}>
          <table class={`cluster-matrix ${hasWords ? 'cluster-words' : ''}`} aria-label="Broker connectivity">
            <tr>
              <td />
              {shown.map(({ nodeId }) => (
                <th key={nodeId} scope="col">
                  {hasWords ? `Broker ${nodeId}` : nodeId}
                </th>
              ))}
            </tr>
            {shown.map(observer => (
              <tr key={observer.nodeId}>
                <th scope="row">{observer.nodeId} sees</th>
                {shown.map(({ nodeId }) => (
                  <Cell key={nodeId} {...{ observer, nodeId, hasWords }} />
                ))}
              </tr>
            ))}
          </table>
        </div>
        <div class="stack">
          <Findings brokers={brokers} doubted={[...doubted].sort((a, b) => a - b)} />
          <ul class="cluster-legend muted">
            {Object.values(STATES).map(({ tone, sign, text }) => (
              <li key={text}>
                <span class={`cluster-cell ${tone}`} aria-hidden="true">
                  {sign}
                </span>
                {text}
              </li>
            ))}
          </ul>
        </div>
      </div>
    </Card>
  )
}

function Cell({ observer, nodeId, hasWords }: { observer: Broker; nodeId: number; hasWords: boolean }) {
  const { tone, sign, word, text } = STATES[stateOf(observer, nodeId)]
  if (observer.state && observer.nodeId === nodeId)
    return <td class="cluster-cell cluster-self" aria-label="itself" />
  return (
    <td class={`cluster-cell ${tone}`} aria-label={text} title={`${observer.nodeId} sees ${nodeId}: ${text}`}>
      {sign} {hasWords && word}
    </td>
  )
}

/** Says in words what the matrix shows. */
function Findings({ brokers, doubted }: { brokers: readonly Broker[]; doubted: readonly number[] }) {
  const observers = brokers.filter(({ state }) => state)
  if (doubted.length === 0)
    return (
      <strong>
        {observers.length === brokers.length
          ? 'All brokers can reach each other.'
          : 'None of the responding brokers reports a problem.'}
      </strong>
    )
  const opinionsOf = (nodeId: number) => {
    const states = observers.filter(one => one.nodeId !== nodeId).map(one => stateOf(one, nodeId))
    const opinion = (state: State) => {
      const count = states.filter(one => one === state).length
      return `${plural(count, 'broker sees', 'brokers see')} it as ${STATES[state].word}`
    }
    return Array.from(new Set(states), opinion).join(', and ')
  }
  return (
    <div>
      {doubted.slice(0, FINDINGS_MAX).map(nodeId => (
        <p key={nodeId}>
          <strong>Broker {nodeId}:</strong> {opinionsOf(nodeId)}.
        </p>
      ))}
      {doubted.length > FINDINGS_MAX && (
        <p>Problems are also reported for {plural(doubted.length - FINDINGS_MAX, 'more broker')}.</p>
      )}
    </div>
  )
}
