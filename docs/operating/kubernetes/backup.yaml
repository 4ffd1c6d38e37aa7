# A continuous backup of the cluster in decree.yaml. See docs/operating/kubernetes.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: decree-backup
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 50Gi
---
# Gives the metrics an address that outlasts the pod.
apiVersion: v1
kind: Service
metadata:
  name: decree-backup
spec:
  selector:
    app: decree-backup
  ports:
    - name: metrics
      port: 9100
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: decree-backup
spec:
  # Only one command can write to a backup directory.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app: decree-backup
  template:
    metadata:
      labels:
        app: decree-backup
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Leaves time to save and copy the last changes.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        # The group of the image's user, which needs write access to the volume.
        fsGroup: 1000
        # Otherwise, every start would make the backups readable for the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: backup
          image: decree:latest
          command: [decree-client]
          args:
            - --token-file=/secrets/token
            - backup
            - --every=1h
            - --continuous
            # - "--archive-command=rclone copy {path} backups:"
            - /backups
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: DECREE_SERVER_IP
              value: decree-0.decree.$(NAMESPACE).svc,decree-1.decree.$(NAMESPACE).svc,decree-2.decree.$(NAMESPACE).svc
            - name: DECREE_TLS_CA
              value: /tls/ca.crt
            - name: DECREE_TLS_CERT
              value: /tls/tls.crt
            - name: DECREE_TLS_KEY
              value: /tls/tls.key
            - name: RCLONE_CONFIG
              value: /secrets/rclone.conf
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: backups
              mountPath: /backups
            - name: secrets
              mountPath: /secrets
              readOnly: true
            - name: tls
              mountPath: /tls
              readOnly: true
        # Serves the metrics file that the backup command writes.
        - name: metrics
          image: quay.io/prometheus/node-exporter:v1.8.2
          args:
            - --collector.disable-defaults
            - --collector.textfile
            - --collector.textfile.directory=/backups
          ports:
            - name: metrics
              containerPort: 9100
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
          securityContext:
            runAsUser: 65534
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: backups
              mountPath: /backups
              readOnly: true
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: decree-backup
        - name: secrets
          secret:
            secretName: decree-backup
        - name: tls
          secret:
            secretName: decree-tls
