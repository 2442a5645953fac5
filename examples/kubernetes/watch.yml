# Runs the watch as a Deployment. Build the image from the Containerfile. Set that image and the name of the StatefulSet
# below. Then apply this file with its Role, in the namespace of the StatefulSet:
#
#   kubectl -n kafka apply -f look.yml -f watch.yml
#
# The target for Prometheus is then zkprov.kafka.svc:9141.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: zkprov-watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: zkprov-watch
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: zkprov-look}
subjects:
  - {kind: ServiceAccount, name: zkprov-watch}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: zkprov-watch
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: zkprov-watch}
  template:
    metadata:
      labels: {app.kubernetes.io/name: zkprov-watch}
    spec:
      serviceAccountName: zkprov-watch
      enableServiceLinks: false # the Service would add variables that begin with ZKPROV_
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: zkprov
          image: registry.example.com/zkprov # built from the Containerfile
          args: [status, --statefulset, $(NAMESPACE)/zk, --watch, --interval, "10", --listen, "0.0.0.0:9141"]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: http, containerPort: 9141}
          # No probe depends on the verdict, because the watch is needed most while the ensemble is broken.
          # /metrics answers once the first survey has ended, and fails while the watch hangs.
          startupProbe:
            httpGet: {path: /metrics, port: http}
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            httpGet: {path: /metrics, port: http}
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /metrics, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 100m, memory: 192Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: state, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
---
# The page and the metrics have no login. A NetworkPolicy can limit which pods reach them.
apiVersion: v1
kind: Service
metadata:
  name: zkprov
spec:
  selector: {app.kubernetes.io/name: zkprov-watch}
  ports:
    - {name: http, port: 9141, targetPort: http}
