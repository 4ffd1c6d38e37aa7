/** The interval between calls to the engine's `tick`, in ms. The consensus core measures time in ticks. */
export const TICK_MS = 10
