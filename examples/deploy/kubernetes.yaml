# Three replicas in memory. A rolling update starts a spare one first, and the one that is stopped hands its keys to it.
# First: kubectl create secret generic quorate --from-literal=secret=$(openssl rand -base64 24)
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  clusterIP: None
  # Replicas are not ready before they have found each other.
  publishNotReadyAddresses: true
  selector: { app: quorate }
  ports: [{ name: replicas, port: 7101 }]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate
spec:
  replicas: 3
  selector: { matchLabels: { app: quorate } }
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata:
      labels: { app: quorate }
    spec:
      terminationGracePeriodSeconds: 60
      containers:
        - name: quorate
          image: quorate:latest
          args:
            - --cluster=shop
            - --size=3
            - --discover=quorate:7101
            - --listen=0.0.0.0:7101
            - --http=0.0.0.0:7201
            - --http-auth
            - --lease-ms-max=10000
            - --wait
            # For the hand-over. With 5 s for closing, it has to fit terminationGracePeriodSeconds.
            - --others-ms=50000
          env:
            - name: QUORATE_SECRET
              valueFrom: { secretKeyRef: { name: quorate, key: secret } }
          readinessProbe:
            httpGet: { path: /ready, port: 7201 }
            periodSeconds: 2
---
# Nodes are drained one replica at a time as well.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: quorate } }
