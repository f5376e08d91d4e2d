# A service account that may keep locks in its namespace. Apply it with: kubectl apply -n NAMESPACE -f role.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: dex-lock
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: dex-lock
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    # Only `dex-lock prune` needs delete.
    verbs: [get, list, watch, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: dex-lock
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: dex-lock
subjects:
  - kind: ServiceAccount
    name: dex-lock
