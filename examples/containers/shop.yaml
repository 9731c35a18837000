# The application from docs/integrations/containers.md. None of its probes contacts etcd.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: shop
          image: shop:1
          env:
            - {name: ETCD_PINWHEEL_ENDPOINTS, value: "etcd-0.etcd:2379,etcd-1.etcd:2379,etcd-2.etcd:2379"}
            - {name: ETCD_PINWHEEL_TIMEOUT, value: "2"}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          startupProbe: {httpGet: {path: /livez, port: 8000}, periodSeconds: 2, failureThreshold: 30}
          livenessProbe: {httpGet: {path: /livez, port: 8000}}
          readinessProbe: {httpGet: {path: /readyz, port: 8000}, periodSeconds: 2}
          securityContext: {readOnlyRootFilesystem: true, runAsNonRoot: true}
