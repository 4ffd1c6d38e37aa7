import type { Kubernetes, KubernetesOptions } from '../../test/harness/kubernetes/cluster.ts'
import type { Page } from '../../test/harness/page.ts'

/** Starts a control plane, which is stopped at the end of the command. */
export type StartCluster = (options: KubernetesOptions) => Promise<Kubernetes>

/** The report that a Kubernetes benchmark command produces. */
export interface Outcome extends Page {
  /** One message per failed check. The command fails if there are any. */
  readonly problems: readonly string[]
}
