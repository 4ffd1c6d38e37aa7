import { bytesText, countText, durationText } from '../ui/format.ts'
import { Table } from '../ui/table.tsx'
import { samples, shownTime, top } from './feed.ts'
import { type NodeState, runsOf, stateOf } from './history.ts'
import type { TopNode } from './top.ts'

const CLASSES: Readonly<Record<NodeState, string>> = { leader: 'leads', follower: '', lagging: 'warn', lost: 'bad' }

const LANES = (
  <>
    Recent history{' '}
    <span class="legend">
      <span class="leads">leads</span> <span class="warn">lags</span> <span class="bad">lost</span>
    </span>
  </>
)
const NUMBERS = ['Lag', 'Disk sync', 'Data', 'Memory', 'Clients'].map((name) => [name, 'number'] as const)

/** A table of the nodes, with their current activity and recent states. */
export function Nodes() {
  const nodes = top.value?.nodes ?? []
  return (
    <Table caption="Nodes" columns={[['Node'], ['State'], [LANES, 'rest'], ...NUMBERS]}>
      {nodes.map((node) => (
        <tr key={node.address}>
          <th scope="row" class="code">
            {node.address}
          </th>
          <td class={CLASSES[stateOf(node)]}>{stateText(node)}</td>
          <td class="rest">
            <Lane address={node.address} />
          </td>
          {node.reached ? (
            <>
              <td class="number">{countText(node.lag)}</td>
              <td class="number">{durationText(node.diskMs)}</td>
              <td class="number">{bytesText(node.usedBytes)}</td>
              <td class="number">{bytesText(node.memoryBytes)}</td>
              <td class="number">{countText(node.clients)}</td>
            </>
          ) : (
            <td colSpan={5} class="bad">
              {node.why}
            </td>
          )}
        </tr>
      ))}
    </Table>
  )
}

function stateText(node: TopNode): string {
  const state = stateOf(node)
  return state === 'follower' && node.reached ? node.role : state
}

/** The bar height for each state in a node's timeline. Varying the height avoids relying on colour alone. */
const HEIGHTS: Readonly<Record<NodeState, number>> = { leader: 16, follower: 2, lagging: 8, lost: 16 }

/**
 * A timeline that shows when a node was leading, lagging or unreachable. It covers the same time range as the charts.
 */
function Lane({ address }: { readonly address: string }) {
  const { fromMs: startMs, toMs: endMs } = shownTime.value
  return (
    <svg class="lane" viewBox={`0 0 ${endMs - startMs} 16`} preserveAspectRatio="none" aria-hidden="true">
      {runsOf(address, samples.value).map(({ state, fromMs, toMs }) => (
        <rect
          key={fromMs}
          class={CLASSES[state]}
          x={fromMs - startMs}
          y={16 - HEIGHTS[state]}
          width={Math.max(0, Math.min(toMs, endMs) - fromMs)}
          height={HEIGHTS[state]}
        />
      ))}
    </svg>
  )
}
