import type { Phase, State } from '../state.ts'

/**
 * Returns a copy that can be modified without affecting `state`. Messages, decrees, ballots and marks are immutable, so
 * they are shared rather than copied.
 */
export function copyState(state: State): State {
  return {
    ...state,
    votesHeard: state.votesHeard === null ? null : new Set(state.votesHeard),
    recent: new Map(state.recent),
    waiting: [...state.waiting],
    absentSince: new Map(state.absentSince),
    phase: copyPhase(state.phase),
    sync: state.sync === null ? null : { ...state.sync },
  }
}

function copyPhase(phase: Phase): Phase {
  switch (phase.type) {
    case 'follower':
      return phase
    case 'preVoting':
      return { ...phase, granted: new Set(phase.granted) }
    case 'preparing':
      return { ...phase, promises: new Map(phase.promises) }
    case 'leading': {
      const { promises, union, inFlight, roundChosen, flights, followers, handoff } = phase
      return {
        ...phase,
        promises: new Map(promises),
        union: union === null ? null : [...union],
        inFlight: inFlight === null ? null : { ...inFlight, votes: new Set(inFlight.votes) },
        roundChosen: new Map(roundChosen),
        flights: new Map(flights),
        followers: new Map([...followers].map(([id, follower]) => [id, { ...follower }])),
        handoff: handoff === null ? null : { ...handoff },
      }
    }
    default:
      return phase satisfies never
  }
}
