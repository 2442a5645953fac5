#!/bin/sh
# Upgrades a Helm release in CI, but only if zkprov finds its manifest safe. The chart must set OnDelete.
#
#   helm-upgrade.sh NAMESPACE/STATEFULSET RELEASE CHART [-f FILE] [--set KEY=VALUE] [--version VERSION]
#
# It needs Helm 3.13 or later, and the rights of roll.yml besides those of Helm. Pass all your Helm values in each call.
# For a downgrade, or an image whose tag names no release, set ACCEPT=other-release.
set -eu
statefulset=$1
namespace=${statefulset%%/*}
shift

# With --dry-run=server, the chart finds its present Secrets, and generates no new passwords.
manifest=$(helm template "$@" --namespace "$namespace" --is-upgrade --dry-run=server --skip-tests)
code=0
verdict=$(printf '%s\n' "$manifest" | zkprov check --statefulset "$statefulset" --manifest -) || code=$?
printf '%s\n' "$verdict"
[ $code -eq 0 ] || exit $code
if [ -z "${ACCEPT:-}" ] && printf '%s\n' "$verdict" | grep -q -e '--accept other-release'; then
  echo "nothing was applied: the new release is older or unknown; if you want it, set ACCEPT=other-release" >&2
  exit 3
fi

# Without --reset-values, Helm may add the values of the last upgrade, which zkprov has not seen.
helm upgrade "$@" --namespace "$namespace" --reset-values

# The run that has failed at the former manifest must end first. Exit code 4 says that its pod is still down.
failed_run=$(printf '%s\n' "$verdict" | sed -n 's/.*zkprov abort \([0-9a-f]*\).*/\1/p')
[ -z "$failed_run" ] || zkprov abort "$failed_run" --statefulset "$statefulset" --yes || [ $? -eq 4 ]

# Without an outdated pod, a restart would replace all pods. The restart itself checks the ensemble's health.
status=$(zkprov status --statefulset "$statefulset" --output json) || [ $? -eq 4 ]
if printf '%s\n' "$status" | grep -Eq '"outdated": *true'; then
  zkprov restart --statefulset "$statefulset" --yes ${ACCEPT:+--accept "$ACCEPT"}
else
  zkprov check --statefulset "$statefulset"
fi
