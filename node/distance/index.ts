export { Distances } from './distances.ts'
export type { LatencyReport } from './placement.ts'
