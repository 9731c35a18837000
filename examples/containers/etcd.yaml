# Three members of the bundled server for tests, without TLS or authentication.
apiVersion: v1
kind: Service
metadata: {name: etcd}
spec:
  clusterIP: None
  # Members must find each other before they are ready. They tolerate names that resolve late,
  # and pods that come back with a new address.
  publishNotReadyAddresses: true
  selector: {app: etcd}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  serviceName: etcd
  replicas: 3
  # A member is ready only once there is a quorum, so the pods must start together.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: etcd}}
  template:
    metadata: {labels: {app: etcd}}
    spec:
      securityContext: {fsGroup: 10001}
      containers:
        - name: etcd
          image: shop:1
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          command:
            - etcd-pinwheel-server
            - --name=$(POD)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --advertise-client-urls=http://$(POD).etcd:2379
            - --initial-advertise-peer-urls=http://$(POD).etcd:2380
            - --initial-cluster=etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380
          # Allow five minutes to load the data and open the port.
          startupProbe: {httpGet: {path: /livez, port: 2379}, periodSeconds: 2, failureThreshold: 150}
          livenessProbe: {httpGet: {path: /livez, port: 2379}}
          readinessProbe: {httpGet: {path: /readyz, port: 2379}, periodSeconds: 2}
          securityContext: {readOnlyRootFilesystem: true, runAsNonRoot: true}
          volumeMounts: [{name: data, mountPath: /data}]
  # With an emptyDir, a replaced pod could not rejoin the cluster.
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
