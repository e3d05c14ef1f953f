# Three nodes or more, with users, for Kubernetes 1.28 or newer. docs/operating/kubernetes.md says how to install and update them.
# Alone, without kustomization.yaml, this file has neither TLS nor an archive. In the commands of that page, then use
# `cat deploy/kubernetes.yaml` in place of `kubectl kustomize deploy`. Such nodes accept logins only from private
# addresses. If your pods have other addresses, add their network to SIERRA_CONTAINER_TRUSTED below.
apiVersion: v1
kind: Service
metadata:
  name: sierradb
  labels: {app: sierradb}
spec:
  # A client's appends keep their order only if all of its connections lead to one node.
  sessionAffinity: ClientIP
  sessionAffinityConfig:
    clientIP: {timeoutSeconds: 86400} # the most that Kubernetes allows
  selector: {app: sierradb}
  ports:
    - {name: client, port: 9090}
---
apiVersion: v1
kind: Service
metadata:
  name: sierradb-nodes
  labels: {app: sierradb}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # No node is ready before it has found the others.
  selector: {app: sierradb}
  ports:
    - {name: nodes, port: 7100}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: sierradb
  labels: {app: sierradb}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: sierradb}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sierradb
  labels: {app: sierradb}
spec:
  serviceName: sierradb-nodes
  # There is no replicas, because each apply would undo kubectl scale.
  podManagementPolicy: Parallel # A new cluster waits for all of its nodes.
  # A rolling update would stop a pod while another one is down, so kubernetes-update restarts them.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: sierradb}
  template:
    metadata:
      labels: {app: sierradb}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: sierradb}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway # DoNotSchedule would keep pods off machines without that label.
          labelSelector:
            matchLabels: {app: sierradb}
      containers:
        - name: sierradb
          image: sierradb
          args:
            - --node-count=3 # Further pods join these, and the cluster gives them their indexes.
            - --client-address=:9090 # IPv4 and IPv6
            - --cluster-address=:7100
            - --join=sierradb-0.sierradb-nodes,sierradb-1.sierradb-nodes,sierradb-2.sierradb-nodes
            - --secret-file=/run/secrets/cluster
            - --users=/run/secrets/users
          env:
            - name: SIERRADB_NODE_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - {name: SIERRA_NODE_JOIN_BEYOND_COUNT, value: "true"}
            # Without a certificate, users may log in from these networks, which have the pods of most clusters.
            - {name: SIERRA_CONTAINER_TRUSTED, value: "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,fc00::/7"}
            - name: SIERRA_NODE_ZONE # Kubernetes 1.35 copies this label from the machine. Without it, the value is empty.
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # These come from ConfigMaps, so that the template suits every cluster at all times.
            - name: SIERRADB_BUCKET_COUNT
              valueFrom:
                configMapKeyRef: {name: sierradb-buckets, key: count, optional: true}
            - name: SIERRADB_NODE_REPLACE
              valueFrom:
                configMapKeyRef: {name: sierradb-replace, key: node, optional: true}
            - name: SIERRA_NODE_ZONES
              valueFrom:
                configMapKeyRef: {name: sierradb-zones, key: zones, optional: true}
          ports:
            - {name: client, containerPort: 9090}
            - {name: nodes, containerPort: 7100}
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi} # The server takes a quarter, and leaves the rest to the page cache.
          livenessProbe:
            httpGet: {path: /healthz, port: client}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: client}
            timeoutSeconds: 6
            periodSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /app/data}
            - {name: secrets, mountPath: /run/secrets, readOnly: true} # With subPath, changed users would not arrive.
      volumes:
        - name: secrets
          secret: {secretName: sierradb, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
