# Replaces the outdated pods from within the cluster. zkprov uses the pod's service account, which needs roll.yml.
# Build the image from the Containerfile, and push it to your registry. Set that image and your StatefulSet below.
apiVersion: batch/v1
kind: Job
metadata: {name: zkprov-restart, namespace: kafka}
spec:
  backoffLimit: 0
  template:
    spec:
      serviceAccountName: zkprov
      restartPolicy: Never
      containers:
        - name: zkprov
          image: registry.example.com/zkprov
          args: [restart, --statefulset, kafka/zk, --yes]
