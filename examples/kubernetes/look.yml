# The rights for status, check, prove and ok-to-stop. Apply this in the namespace of the StatefulSet:
#
#   kubectl -n kafka apply -f look.yml
#   kubectl -n kafka create serviceaccount zkprov
#   kubectl -n kafka create rolebinding zkprov-look --role zkprov-look --serviceaccount kafka:zkprov
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: zkprov-look
rules:
  # The revisions tell which pods a rollback leaves alone, and what a pod below a partition starts with.
  - apiGroups: [apps]
    resources: [statefulsets, controllerrevisions]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  # Pods may take their members from a ConfigMap. A new pod may find a claim with old data.
  - apiGroups: [""]
    resources: [configmaps, persistentvolumeclaims]
    verbs: [get]
  # The check of a manifest sees whether a budget would forbid every eviction.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list]
  # zkprov asks the servers through port-forward, and reads their files through exec.
  - apiGroups: [""]
    resources: [pods/portforward, pods/exec]
    verbs: [get, create]

  # The following rights are optional.
  # To read members from a Secret, and to see changed credentials. zkprov prints no value of a Secret.
  # - {apiGroups: [""], resources: [secrets], verbs: [get]}
  # For a dry run of a manifest. This right also allows real changes.
  # - {apiGroups: [apps], resources: [statefulsets], verbs: [patch]}
  # To show why a container crashes.
  # - {apiGroups: [""], resources: [pods/log], verbs: [get]}
