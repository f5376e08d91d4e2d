# One replica migrates the database for each version. The others wait for it, and then start without migrating. If the
# migration fails, the next replica tries again. The image must contain dex-lock. Apply role.yaml first.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: my-app
spec:
  replicas: 3
  selector:
    matchLabels: {app: my-app}
  template:
    metadata:
      labels: {app: my-app}
    spec:
      serviceAccountName: dex-lock
      initContainers:
        - name: migrate
          image: my-app:1.4.2
          command: [dex-lock, run, --once, $(VERSION), migrate, --, ./migrate.sh]
          env:
            - name: DEXLOCK_SERVERS
              value: kubernetes://
            - name: VERSION
              value: 1.4.2
      containers:
        - name: app
          image: my-app:1.4.2
