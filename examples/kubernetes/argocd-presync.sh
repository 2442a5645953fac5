#!/bin/sh
# Adds a PreSync hook to a rendered manifest. Argo CD then stops each sync that zkprov does not find safe.
#
#   helm template zk ./chart --namespace kafka >zk.yml
#   argocd-presync.sh NAMESPACE/STATEFULSET IMAGE zk.yml
#
# Argo CD does not give a hook the manifest of its sync, so this script packs a copy into a Secret. Run it in the
# `generate` command of a config management plugin, or in the pipeline that commits rendered manifests.
#
# The StatefulSet must exist already, and so must the service account zkprov with the rights of look.yml.
# A selective sync runs no hook. Use one to apply a repair while the ensemble is unhealthy.
# After the sync, run `zkprov restart` to replace the outdated pods.
set -eu
statefulset=$1
image=$2
file=$3
namespace=${statefulset%%/*}
name=zkprov-check-${statefulset#*/}

cat "$file"
cat <<END

---
apiVersion: v1
kind: Secret
metadata:
  name: $name
  namespace: $namespace
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
    argocd.argoproj.io/sync-wave: "-1"
data:
  manifest.gz: $(gzip -nc "$file" | base64 | tr -d '\n')
---
apiVersion: batch/v1
kind: Job
metadata:
  name: $name
  namespace: $namespace
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 600
  template:
    spec:
      serviceAccountName: zkprov
      restartPolicy: Never
      containers:
        - name: zkprov
          image: $image
          command:
            - sh
            - -c
            - gzip -dc /sync/manifest.gz | zkprov check --statefulset $statefulset --manifest -
          volumeMounts:
            - {name: sync, mountPath: /sync}
      volumes:
        - name: sync
          secret: {secretName: $name}
END
