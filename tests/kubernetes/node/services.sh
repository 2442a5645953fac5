#!/bin/bash
# Runs inside the node: starts Kubernetes. The node ends when one of its services ends.
set -eu
cd /etc/kubernetes
. ./addresses

# start NAME ARGUMENT...
start() {
  "$@" >"/var/log/node/$1.log" 2>&1 &
}

hostname node1
# Without a default route, no packet leaves the test's own network.
ip route del default
ip link add pods address 02:00:00:00:00:01 type bridge
ip address add "$NODE_ADDRESS/24" dev pods
ip link set pods up
# There is no kube-proxy. Pods reach the API server because the node itself has the address of its Service.
ip address add "$SERVICE_ADDRESS/32" dev lo
openssl genrsa -out accounts.key 2048 2>/dev/null

start containerd --config containerd.toml
start etcd --data-dir /var/lib/etcd --unsafe-no-fsync
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --secure-port 443 --advertise-address "$OUTER_ADDRESS" \
  --cert-dir /etc/kubernetes/certificates --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
  --service-account-issuer https://kubernetes.default.svc --service-cluster-ip-range "${SERVICE_ADDRESS%.*}.0/24" \
  --kubelet-preferred-address-types InternalIP

until ctr version >/dev/null 2>&1; do sleep 0.5; done
for archive in $(cat images); do
  ctr --namespace k8s.io images import "/machine$archive"
done
until kubectl --kubeconfig kubeconfig get --raw /readyz >/dev/null 2>&1; do sleep 1; done

# On a busy machine the kubelet may report late. That must not count as a failed node.
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
  --service-account-private-key-file accounts.key --root-ca-file certificates/apiserver.crt \
  --node-monitor-grace-period 1h
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kubelet --kubeconfig kubeconfig --config kubelet.yml --node-ip "$NODE_ADDRESS"
start coredns -conf Corefile

wait -n || true
echo "a service has ended; still running:"
jobs -r
exit 1
