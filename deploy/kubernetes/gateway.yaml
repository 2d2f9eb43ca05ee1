# Two gateways for the cluster of tenon.yaml. Docs/Guides/OperateEtcd.md explains the secret.
apiVersion: v1
kind: Service
metadata:
  name: tenon-gateway
spec:
  selector: {app.kubernetes.io/name: tenon-gateway}
  ports:
    - {name: etcd, port: 2379}
---
# Has the address of each gateway, for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: tenon-gateways
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tenon-gateway}
  ports:
    - {name: etcd, port: 2379}
    - {name: monitor, port: 2381}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tenon-gateway
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: tenon-gateway}
---
apiVersion: apps/v1
# Unlike a StatefulSet, it replaces a pod whose machine is silent.
kind: Deployment
metadata:
  name: tenon-gateway
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: tenon-gateway}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tenon-gateway}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      tolerations:
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: tenon-gateway}
      containers:
        - name: gateway
          image: tenon:0.6.0-dev
          command: [tenon-gateway, serve]
          args:
            - --listen=0.0.0.0:2379
            - "--advertise=[$(POD_IP)]:2379"
            - --advertise-clients=tenon-gateway:2379
            - --monitor=0.0.0.0:2381
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: TENON_ENDPOINTS
              value: tenon-0.tenon:7501,tenon-1.tenon:7501,tenon-2.tenon:7501
            - {name: TENON_CERTS, value: /etc/tenon-gateway}
          ports:
            - {name: etcd, containerPort: 2379}
            - {name: monitor, containerPort: 2381}
          livenessProbe:
            httpGet: {path: /livez, port: monitor}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: monitor}
            periodSeconds: 2
          # The service stops sending new connections before the gateway hands over.
          lifecycle:
            preStop: {sleep: {seconds: 5}}
          resources:
            requests: {cpu: "1", memory: 3Gi}
            limits: {memory: 3Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: certs, mountPath: /etc/tenon-gateway, readOnly: true}
      volumes:
        - name: certs
          secret: {secretName: tenon-gateway, defaultMode: 288}  # 0440
