# Three nodes on Kubernetes. See docs/operating/kubernetes.md.
apiVersion: v1
kind: Service
metadata:
  name: decree
spec:
  # A headless service: it has no IP address, and only gives each pod a DNS name.
  clusterIP: None
  # A node is ready only once it reaches a majority, so the nodes' names must resolve before they are ready.
  publishNotReadyAddresses: true
  selector:
    app: decree
  ports:
    - name: decree
      port: 50051
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: decree
spec:
  # Three nodes tolerate the loss of one.
  maxUnavailable: 1
  selector:
    matchLabels:
      app: decree
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: decree
spec:
  serviceName: decree
  replicas: 3
  # Starting the pods in order would deadlock: the first cannot become ready until the second has started.
  podManagementPolicy: Parallel
  # With `Parallel`, a rolling update would stop a pod even while another one is down, and the cluster would lose its majority.
  # restart.sh replaces the pods by evicting them instead, which respects the PodDisruptionBudget.
  updateStrategy:
    type: OnDelete
    # Removes the default that Kubernetes added to a StatefulSet from an earlier manifest, which would conflict with OnDelete.
    rollingUpdate: null
  # A pod counts as available once it has been ready for this long.
  minReadySeconds: 10
  selector:
    matchLabels:
      app: decree
  template:
    metadata:
      labels:
        app: decree
    spec:
      # Otherwise, the backup's Service adds DECREE_BACKUP_* variables, which look like misspelled settings.
      enableServiceLinks: false
      # If two nodes shared a machine, losing that machine could stop the cluster.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: decree
      securityContext:
        runAsNonRoot: true
        # The group of the image's user, which needs write access to the volume.
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: decree
          image: decree:latest
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # Clients in any namespace can resolve these names.
            - name: DECREE_MY_IP
              value: $(POD).decree.$(NAMESPACE).svc
            - name: DECREE_NODE_IPS
              value: decree-0.decree.$(NAMESPACE).svc,decree-1.decree.$(NAMESPACE).svc,decree-2.decree.$(NAMESPACE).svc
            - name: DECREE_LISTEN
              value: 0.0.0.0
            # The probes come from outside of the pod.
            - name: DECREE_METRICS
              value: 0.0.0.0:9464
            # A pod without data is an additional node or has lost its volume. It joins the cluster if one exists.
            - name: DECREE_JOIN
              value: "true"
            # Both logs go to standard output as JSON. Audit lines are those without a `level`.
            - name: DECREE_AUDIT_LOG
              value: /dev/stdout
            - name: DECREE_LOG_FORMAT
              value: json
            # For decree-client in this container.
            - name: DECREE_SERVER_IP
              value: $(DECREE_MY_IP)
            - name: DECREE_TLS_CA
              value: /tls/ca.crt
            - name: DECREE_TLS_CERT
              value: /tls/tls.crt
            - name: DECREE_TLS_KEY
              value: /tls/tls.key
          ports:
            - name: decree
              containerPort: 50051
            - name: metrics
              containerPort: 9464
          # Allows ten minutes for the first response. /readyz would restart a node that is waiting for its peers or copying data.
          startupProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
          # Check only that the process is up, because a restart does not restore a majority.
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            # Set no CPU limit, because a throttled leader misses its heartbeats and is replaced.
            requests:
              cpu: 500m
              # Enough for about a million keys. See "Sizing" in docs/operating/deployment.md.
              memory: 768Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/decree
            - name: tls
              mountPath: /tls
              readOnly: true
      volumes:
        - name: tls
          secret:
            secretName: decree-tls
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
