# Made from deploy/chart by ./dev manifests. docs/KUBERNETES.md explains both.
# Checksum of the chart: acf613404f6edf24544bea1bc694acc45c700c7e52eac14681f4bb4ca21e429c
---
# Source: kvapp/templates/servers.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvapp
  labels:
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/version: "0.3.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvapp
      app.kubernetes.io/instance: kvapp
      app.kubernetes.io/component: server

---
# Source: kvapp/templates/services.yaml
# Gives each server its name, also before it is ready: servers need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: kvapp-members
  labels:
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/component: server
  ports:
    - name: members
      port: 8080
      targetPort: members
    - name: client
      port: 9080
      targetPort: client
    - name: http
      port: 10080
      targetPort: http
---
# Source: kvapp/templates/services.yaml
# One address for clients: any server takes the requests of Redis clients.
apiVersion: v1
kind: Service
metadata:
  name: kvapp
  labels:
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: clients
spec:
  selector:
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/component: server
  ports:
    - name: redis
      port: 6379
      targetPort: client
    - name: client
      port: 9080
      targetPort: client

---
# Source: kvapp/templates/servers.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvapp
  labels:
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/version: "0.3.0"
spec:
  serviceName: kvapp-members
  replicas: 3
  # A server needs others to become ready, so they start together. Updates still wait for each one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: kvapp
      app.kubernetes.io/instance: kvapp
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvapp
        app.kubernetes.io/instance: kvapp
        app.kubernetes.io/version: "0.3.0"
        app.kubernetes.io/component: server
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # A server hands over its leadership and ends within ten seconds.
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 50
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: kvapp
                    app.kubernetes.io/instance: kvapp
                    app.kubernetes.io/component: server
            - weight: 50
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: kvapp
                    app.kubernetes.io/instance: kvapp
                    app.kubernetes.io/component: server
      containers:
        - name: kvapp
          image: kvapp:0.3.0
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          args: [server]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: KVAPP_CLUSTER
              value: >-
                kvapp-0.kvapp-members.$(NAMESPACE).svc:8080,
                kvapp-1.kvapp-members.$(NAMESPACE).svc:8080,
                kvapp-2.kvapp-members.$(NAMESPACE).svc:8080
            - name: KVAPP_BIND
              value: $(POD_NAME).kvapp-members.$(NAMESPACE).svc:8080
            - name: KVAPP_LISTEN
              value: 0.0.0.0:8080
            - name: KVAPP_HTTP_HOST
              value: 0.0.0.0
            - name: KVAPP_DATA_DIR
              value: /data
            - name: KVAPP_REPLACE_LOST
              value: "yes"
          ports:
            - name: members
              containerPort: 8080
            - name: client
              containerPort: 9080
            - name: http
              containerPort: 10080
          # A server that lacks others is alive: a restart would not bring them back.
          livenessProbe:
            httpGet:
              path: /health/live
              port: http
              scheme: HTTP
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A ready server votes and has all data. So an update or a drain may stop the next one.
          readinessProbe:
            httpGet:
              path: /health/voter
              port: http
              scheme: HTTP
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 512Mi
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
