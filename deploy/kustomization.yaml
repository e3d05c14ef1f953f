# kubernetes.yaml with TLS for clients and an archive in S3. docs/operating/kubernetes.md says which Secrets it needs.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [kubernetes.yaml]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata:
        name: sierradb
      spec:
        template:
          spec:
            containers:
              - name: sierradb
                env:
                  - {name: SIERRADB_TLS_CERT, value: /run/tls/tls.crt}
                  - {name: SIERRADB_TLS_KEY, value: /run/tls/tls.key}
                envFrom:
                  - secretRef: {name: sierradb-archive} # SIERRADB_BACKUP_TO and the keys
                volumeMounts:
                  - {name: tls, mountPath: /run/tls, readOnly: true}
            volumes:
              - name: tls
                secret: {secretName: sierradb-tls, defaultMode: 0440}
