import type { Kubernetes, KubernetesOptions } from '../../test/harness/kubernetes/cluster.ts'
import type { Page } from '../../test/harness/page.ts'

/** Starts a control plane, which is stopped at the end of the command. */
export type StartCluster = (options: KubernetesOptions) => Promise<Kubernetes>

/** The report of a command. */
export interface Outcome extends Page {
  /** A sentence for each violated condition. If there are any, the command has failed. */
  readonly problems: readonly string[]
}
