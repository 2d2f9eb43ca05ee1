# A cluster of three nodes in three zones. Docs/Guides/Install.md explains the secret and the image.
apiVersion: v1
kind: Service
metadata:
  name: tenon
spec:
  clusterIP: None
  # A node is ready only after it has met the others, so their names must resolve before.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tenon}
  ports:
    - {name: tenon, port: 7501}
    - {name: https, port: 7601}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tenon
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: tenon}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tenon
spec:
  serviceName: tenon
  # The first three pods are the founders. Create the secrets of further pods before you raise this.
  replicas: 3
  # The cluster forms only when all founders run (Rule I1).
  podManagementPolicy: Parallel
  # A rolling update could end a pod while another one is down. The script `restart` does not.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  selector:
    matchLabels: {app.kubernetes.io/name: tenon}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tenon}
    spec:
      automountServiceAccountToken: false
      # Kubernetes would otherwise set variables that begin with TENON_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: tenon}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: tenon}
      containers:
        - name: tenon
          image: tenon:0.6.0-dev
          env:
            - name: TENON_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - {name: TENON_LOCALITY, value: dc=$(ZONE)}
            # The top folder of a volume can contain other files, such as lost+found.
            - {name: TENON_DATA, value: /var/lib/tenon/data}
            - {name: TENON_NODE_CERTS, value: /etc/tenon/certs}
            - {name: TENON_LISTEN, value: "0.0.0.0:7501"}
            - {name: TENON_HTTP, value: "0.0.0.0:7601"}
            - {name: TENON_ADVERTISE, value: "$(TENON_NAME).tenon:7501"}
            - name: TENON_CLUSTER
              value: tenon-0=tenon-0.tenon:7501,tenon-1=tenon-1.tenon:7501,tenon-2=tenon-2.tenon:7501
            # Empty volumes become a cluster only while this ConfigMap exists.
            - name: TENON_FOUNDING_WAIT
              valueFrom: {configMapKeyRef: {name: tenon-founding, key: wait, optional: true}}
            - {name: TENON_MEMORY_BYTES, value: 2GiB}
            - {name: TENON_LOG_FORMAT, value: json}
          ports:
            - {name: tenon, containerPort: 7501}
            - {name: https, containerPort: 7601}
          # A node answers /health/live while it reads its log, so it needs no startup probe.
          livenessProbe:
            httpGet: {path: /health/live, port: https, scheme: HTTPS}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /health/ready, port: https, scheme: HTTPS}
            periodSeconds: 2
          # A limit for the processor would pause the event loop, and cause elections.
          resources:
            requests: {cpu: "2", memory: 4Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/tenon}
            # Each node sees only its own key.
            - {name: certs, mountPath: /etc/tenon/certs, subPathExpr: $(TENON_NAME), readOnly: true}
      volumes:
        - name: certs
          projected:
            defaultMode: 288  # 0440
            # Only the secret of an invited node has the file `join`, which makes the node join.
            sources:
              - secret:
                  name: tenon-0
                  optional: true
                  items:
                    - {key: ca.pem, path: tenon-0/ca.pem}
                    - {key: node.pem, path: tenon-0/node.pem}
                    - {key: node.key, path: tenon-0/node.key}
                    - {key: join, path: tenon-0/join}
              - secret:
                  name: tenon-1
                  optional: true
                  items:
                    - {key: ca.pem, path: tenon-1/ca.pem}
                    - {key: node.pem, path: tenon-1/node.pem}
                    - {key: node.key, path: tenon-1/node.key}
                    - {key: join, path: tenon-1/join}
              - secret:
                  name: tenon-2
                  optional: true
                  items:
                    - {key: ca.pem, path: tenon-2/ca.pem}
                    - {key: node.pem, path: tenon-2/node.pem}
                    - {key: node.key, path: tenon-2/node.key}
                    - {key: join, path: tenon-2/join}
              - secret:
                  name: tenon-3
                  optional: true
                  items:
                    - {key: ca.pem, path: tenon-3/ca.pem}
                    - {key: node.pem, path: tenon-3/node.pem}
                    - {key: node.key, path: tenon-3/node.key}
                    - {key: join, path: tenon-3/join}
              - secret:
                  name: tenon-4
                  optional: true
                  items:
                    - {key: ca.pem, path: tenon-4/ca.pem}
                    - {key: node.pem, path: tenon-4/node.pem}
                    - {key: node.key, path: tenon-4/node.key}
                    - {key: join, path: tenon-4/join}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
