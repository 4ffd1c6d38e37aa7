import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from 'node:perf_hooks'

/** Calls `listener` shortly after each full garbage collection of the current thread. */
export function onFullCollection(listener: () => void): void {
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { detail } = entry as typeof entry & { readonly detail: NodeGCPerformanceDetail }
      if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) listener()
    }
  }).observe({ entryTypes: ['gc'] })
}
