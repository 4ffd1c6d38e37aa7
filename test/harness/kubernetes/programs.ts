import { findOrInstall } from '../../support/conda.ts'

/** Returns the directory that contains the Kubernetes binaries, and installs them if necessary. */
export function findKubernetes(): Promise<string> {
  return findOrInstall(['kube-apiserver', 'kube-controller-manager'], 'KUBERNETES_BIN', 'kubernetes-server=1.34.3')
}
