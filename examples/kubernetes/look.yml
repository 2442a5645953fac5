# The rights for status, check, prove and ok-to-stop. Apply this in the namespace of the StatefulSet.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: zkprov-look
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  # Pods may take their members from a ConfigMap. A new pod may find a claim with old data.
  - apiGroups: [""]
    resources: [configmaps, persistentvolumeclaims]
    verbs: [get]
  # zkprov asks the servers through port-forward, and reads their files through exec.
  - apiGroups: [""]
    resources: [pods/portforward, pods/exec]
    verbs: [get, create]
