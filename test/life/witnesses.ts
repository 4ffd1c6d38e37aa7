/** The situations that a series of runs must reach. */
export const WITNESSES = [
  'restore into a running cluster',
  'restore into a directory',
  'restore of a restored cluster',
  'restore rejected',
  'restored key had expired',
  'restored keys shifted',
  'unfinished directory rejected',
  'several histories of a cluster',
  'abandoned history overtaken',
  'approximate period',
  'gap',
  'exact point checked',
  'latest state checked',
  'writer displaced',
  'stop failed',
  'old cluster avoided',
] as const

export type Witness = (typeof WITNESSES)[number]
