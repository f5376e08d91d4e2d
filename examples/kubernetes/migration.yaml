# The replicas take turns to run the migration tool, which finds nothing to do after the first has succeeded. The lock has
# no --once key, because that would skip a restored database. The image must contain dex-lock. Apply role.yaml first.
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
          command: [dex-lock, run, migrate, --, ./migrate.sh]
          env:
            - name: DEXLOCK_SERVERS
              value: kubernetes://
      containers:
        - name: app
          image: my-app:1.4.2
