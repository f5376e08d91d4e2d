# Alerts for each failover package that should run, but is down on every host. docs/monitoring.md explains how to collect
# the metrics.
groups:
  - name: dex-lock-failover
    rules:
      - alert: DexLockPackageDown
        expr: max by (name) (dexlock_problem{subject="package",kind="down"})
        # A takeover or a move must fit into this time.
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No host runs {{ $labels.name }}"
          description: "Run dex-lock failover status {{ $labels.name }} for details."
