#!/bin/sh
# Upgrades a Helm release in CI, but only if zkprov finds its manifest safe. The chart must set OnDelete.
#
#   helm-upgrade.sh NAMESPACE/STATEFULSET RELEASE CHART [-f FILE] [--set KEY=VALUE] [--version VERSION]
#
# It needs Helm 3.13 or later, and the rights of roll.yml besides those of Helm. Pass all your Helm values in each call.
set -eu
statefulset=$1
namespace=${statefulset%%/*}
shift

# With --dry-run=server, the chart finds its present Secrets, and generates no new passwords.
manifest=$(helm template "$@" --namespace "$namespace" --is-upgrade --dry-run=server --skip-tests)
printf '%s\n' "$manifest" | zkprov check --statefulset "$statefulset" --manifest -

# Without --reset-values, Helm may add the values of the last upgrade, which zkprov has not seen.
helm upgrade "$@" --namespace "$namespace" --reset-values

# Without an outdated pod, a restart would replace all pods. The restart itself checks the ensemble's health.
status=$(zkprov status --statefulset "$statefulset" --output json) || [ $? -eq 4 ]
if printf '%s\n' "$status" | grep -Eq '"outdated": *true'; then
  zkprov restart --statefulset "$statefulset" --yes
else
  zkprov check --statefulset "$statefulset"
fi
