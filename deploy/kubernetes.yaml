# One server with its data on a volume of its own. kubectl apply -f deploy/kubernetes.yaml
# The password comes from a secret: kubectl create secret generic reprise --from-literal=password=…
apiVersion: v1
kind: Service
metadata:
  name: reprise
  labels: {app: reprise}
spec:
  clusterIP: None
  selector: {app: reprise}
  ports:
    - {name: redis, port: 6379}
    - {name: metrics, port: 9121}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: reprise
data:
  reprise.conf: |
    appendonly yes
    # Leave a quarter of the container's memory for buffers and snapshots.
    maxmemory 1536mb
    maxmemory-policy noeviction
    metrics-port 9121
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: reprise
spec:
  serviceName: reprise
  replicas: 1
  selector:
    matchLabels: {app: reprise}
  template:
    metadata:
      labels: {app: reprise}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9121"}
    spec:
      # A maximum: the pod ends as soon as replicas have caught up and the last snapshot is written. It cannot be extended
      # during the shutdown, so it must be longer than the largest snapshot takes.
      terminationGracePeriodSeconds: 3600
      securityContext: {runAsNonRoot: true, runAsUser: 999, fsGroup: 999}
      enableServiceLinks: false
      containers:
        - name: reprise
          image: reprise:latest
          # The entrypoint includes this file in one on the volume, which CONFIG REWRITE can change.
          args: [/etc/reprise/reprise.conf]
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: reprise, key: password}}
            - {name: REPRISE_PASSWORD, value: $(PASSWORD)}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: metrics, containerPort: 9121}
          # Live: it accepts connections, also while it loads its data. Ready: it has loaded the data.
          startupProbe:
            tcpSocket: {port: redis}
            failureThreshold: 30
            periodSeconds: 2
          livenessProbe:
            tcpSocket: {port: redis}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            exec:
              # The password goes through the environment, so it may contain any characters.
              command:
                - sh
                - -c
                - >-
                  REDISCLI_AUTH="$PASSWORD" redis-cli -p 6379 PING | grep -qx PONG
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/reprise}
      volumes:
        - name: config
          configMap: {name: reprise}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
