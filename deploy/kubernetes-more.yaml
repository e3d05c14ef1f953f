# Further nodes for the cluster of kubernetes.yaml: see docs/install.md. They are a set of their own because the cluster
# gives them their indexes, and none twice, while Kubernetes gives the numbers of pods again.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: sierradb-more
  labels: {app: sierradb}
spec:
  serviceName: sierradb-nodes
  replicas: 0 # Raise it with kubectl scale. Drain and remove a node before you lower it.
  podManagementPolicy: Parallel # Copies move less if nodes join together.
  selector:
    matchLabels: {app: sierradb, set: more}
  template:
    metadata:
      labels: {app: sierradb, set: more}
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
      containers:
        - name: sierradb
          image: sierradb
          args:
            - --cluster-address=0.0.0.0:7100
            - --join=sierradb-0.sierradb-nodes,sierradb-1.sierradb-nodes,sierradb-2.sierradb-nodes
            - --secret-file=/run/secrets/cluster
            - --users=/run/secrets/users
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
