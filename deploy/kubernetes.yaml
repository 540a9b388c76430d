# Made from deploy/chart by ./dev manifests. docs/KUBERNETES.md explains both.
# Checksum of the chart: 83dea67c09c9e450daf0d7f904666688790f51f0e5c624aa7e2fa13585b08ae3
# To read the generated password: kubectl exec kvapp-0 -- kvapp config password
---
# Source: kvapp/templates/servers.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "kvapp"
  labels:
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/version: 0.9.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvapp
      app.kubernetes.io/instance: "kvapp"
      app.kubernetes.io/component: server
---
# Source: kvapp/templates/founding.yaml
# Only a server with an empty volume uses this option, so changing it restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: "kvapp-founding"
  labels:
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/version: 0.9.0
data:
  founding: automatic
---
# Source: kvapp/templates/services.yaml
# Gives each server a DNS name even before it is ready: servers need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: "kvapp-members"
  labels:
    app.kubernetes.io/component: members
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/version: 0.9.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/instance: "kvapp"
    app.kubernetes.io/component: server
  # Without appProtocol, a service mesh would guess the protocol.
  ports:
    - {name: members, port: 8080, targetPort: members, appProtocol: tcp}
    - {name: client, port: 9080, targetPort: client, appProtocol: tcp}
    - {name: http, port: 10080, targetPort: http, appProtocol: http}
---
# Source: kvapp/templates/services.yaml
# One address for clients: any server accepts requests from Redis clients.
apiVersion: v1
kind: Service
metadata:
  name: "kvapp"
  labels:
    app.kubernetes.io/component: clients
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/version: 0.9.0
spec:
  ports:
  - appProtocol: tcp
    name: redis
    port: 6379
    targetPort: client
  - appProtocol: tcp
    name: client
    port: 9080
    targetPort: client
  selector:
    app.kubernetes.io/component: server
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/name: kvapp
  type: ClusterIP
---
# Source: kvapp/templates/servers.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "kvapp"
  labels:
    app.kubernetes.io/instance: kvapp
    app.kubernetes.io/name: kvapp
    app.kubernetes.io/version: 0.9.0
spec:
  serviceName: kvapp-members
  replicas: 3
  # Servers need each other to be ready, so they start together. Updates still wait for each one.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: kvapp
      app.kubernetes.io/instance: "kvapp"
      app.kubernetes.io/component: server
  template:
    metadata:
      labels:
        app.kubernetes.io/component: server
        app.kubernetes.io/instance: kvapp
        app.kubernetes.io/name: kvapp
        app.kubernetes.io/version: 0.9.0
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: server
                  app.kubernetes.io/instance: kvapp
                  app.kubernetes.io/name: kvapp
              topologyKey: kubernetes.io/hostname
            weight: 50
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: server
                  app.kubernetes.io/instance: kvapp
                  app.kubernetes.io/name: kvapp
              topologyKey: topology.kubernetes.io/zone
            weight: 50
      terminationGracePeriodSeconds: 30
      containers:
        - name: kvapp
          image: "kvapp:0.9.0"
          imagePullPolicy: IfNotPresent
          args:
          - server
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          livenessProbe:
            failureThreshold: 6
            httpGet:
              path: /health/live
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
          ports:
          - containerPort: 8080
            name: members
          - containerPort: 9080
            name: client
          - containerPort: 10080
            name: http
          readinessProbe:
            failureThreshold: 3
            httpGet:
              path: /health/voter
              port: http
            periodSeconds: 2
            timeoutSeconds: 4
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 250m
              memory: 512Mi
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: KVAPP_BIND
              value: $(POD_NAME).kvapp-members.$(NAMESPACE).svc:8080
            - name: KVAPP_CLUSTER
              value: |-
                kvapp-0.kvapp-members.$(NAMESPACE).svc:8080,
                kvapp-1.kvapp-members.$(NAMESPACE).svc:8080,
                kvapp-2.kvapp-members.$(NAMESPACE).svc:8080
            - name: KVAPP_DATA_DIR
              value: /data
            - name: KVAPP_HTTP_HOST
              value: '::'
            - name: KVAPP_HTTP_NAMES
              value: |-
                $(POD_NAME),
                $(POD_NAME).kvapp-members,
                $(POD_NAME).kvapp-members.$(NAMESPACE),
                $(POD_NAME).kvapp-members.$(NAMESPACE).svc,
                $(POD_NAME).kvapp-members.$(NAMESPACE).svc.cluster.local,
                kvapp-members,
                kvapp-members.$(NAMESPACE),
                kvapp-members.$(NAMESPACE).svc,
                kvapp-members.$(NAMESPACE).svc.cluster.local,
                kvapp,
                kvapp.$(NAMESPACE),
                kvapp.$(NAMESPACE).svc,
                kvapp.$(NAMESPACE).svc.cluster.local
            - name: KVAPP_INITIAL_PASSWORD_FILE
              value: /data/password
            - name: KVAPP_LISTEN
              value: '[::]:8080'
            - name: KVAPP_REPLACE_LOST
              value: "yes"
            - name: KVAPP_FOUNDING
              valueFrom:
                configMapKeyRef:
                  key: founding
                  name: kvapp-founding
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - mountPath: /data
              name: data
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: "10Gi"
