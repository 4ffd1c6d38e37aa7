/** Mistakes that were made, each with a seed that showed it. They must pass. */
export const REGRESSIONS: readonly { readonly what: string; readonly seed: number; readonly nodes: 3 | 5 }[] = [
  { what: 'two nodes that were far behind asked only each other for what they lacked', seed: 77, nodes: 3 },
  { what: 'a session came back by a whole snapshot from a node that had taken one itself', seed: 200_274, nodes: 5 },
  { what: 'a node was removed while it was down, and so were all members that it knew', seed: 202_910, nodes: 3 },
  {
    what: 'a node knew that it was removed, and nobody in the places of the others told it to end',
    seed: 31,
    nodes: 3,
  },
  { what: 'a member returned and knew none of the others, which needed its vote', seed: 10_000_873, nodes: 3 },
  { what: 'a node led as soon as it had started, and its decree had no time', seed: 10_002_145, nodes: 3 },
]
