#!/bin/sh
# Restarts the nodes of decree.yaml one at a time. Usage: restart.sh NAMESPACE
set -eu
namespace=${1:?usage: restart.sh NAMESPACE}
get() { kubectl --namespace "$namespace" get "$1" --ignore-not-found --output "jsonpath=$2"; }

replicas=$(kubectl --namespace "$namespace" get statefulset/decree --output 'jsonpath={.spec.replicas}')
for number in $(seq 0 $((replicas - 1))); do
  pod=decree-$number
  old=$(get "pod/$pod" '{.metadata.uid}')
  # Unlike a deletion, an eviction is rejected if the PodDisruptionBudget does not allow it.
  eviction='{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$pod'"}}'
  until echo "$eviction" | kubectl create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" -f - > /dev/null; do
    sleep 5
  done
  echo "Evicted $pod. Waiting until all nodes are available."
  while [ "$(get "pod/$pod" '{.metadata.uid}')" = "$old" ]; do sleep 1; done
  until [ "$(get statefulset/decree '{.status.availableReplicas}')" = "$replicas" ]; do sleep 1; done
done
