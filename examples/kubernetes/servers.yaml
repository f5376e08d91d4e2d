# Three native lock servers, for workloads that are too busy for the API server. They need no Role. docs/install.md
# explains how to build the image. Clients in the same namespace use this list:
#
#   tls://dex-lock-0.dex-lock:7411 tls://dex-lock-1.dex-lock:7411 tls://dex-lock-2.dex-lock:7411
#
# The server certificate must contain these three names, and ca.pem is the authority that signs the client certificates:
#
#   kubectl create secret generic dex-lock-tls --from-file server.pem --from-file server.key --from-file ca.pem
#
# Never restore or clone one of the volumes. If a volume is lost, run `dex-lock reconfigure`.
apiVersion: v1
kind: Service
metadata:
  name: dex-lock
spec:
  # Each server needs its own address, and must be reachable before it can vote.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: dex-lock}
  ports:
    - {name: locks, port: 7411}
    - {name: metrics, port: 7412}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: dex-lock
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: dex-lock}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dex-lock
spec:
  serviceName: dex-lock
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: dex-lock}
  template:
    metadata:
      labels: {app: dex-lock}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: dex-lock}
      containers:
        - name: server
          image: dex-lock
          # The image runs `dex-lock serve --store /data/store` with these arguments.
          args:
            - --listen=tls://0.0.0.0:7411
            - --metrics=0.0.0.0:7412
            - --tls-certificate=/etc/tls/server.pem
            - --tls-key=/etc/tls/server.key
            - --tls-authority=/etc/tls/ca.pem
          livenessProbe:
            httpGet: {path: /live, port: 7412}
          readinessProbe:
            httpGet: {path: /health, port: 7412}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /etc/tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: dex-lock-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
