# Alert rules for native lock servers that Prometheus scrapes as the job "dex-lock".
# DexLockNoLocks uses the output of `dex-lock metrics`, and works with every store.
# docs/monitoring.md explains them. If you run several groups, give each group its own job.
groups:
  - name: dex-lock
    rules:
      - alert: DexLockMajorityLost
        expr: count by (job) (up{job="dex-lock"} == 0 or dexlock_healthy == 0 or dexlock_voting == 0) >= count by (job) (up{job="dex-lock"}) / 2
        for: 1m
        labels: {severity: critical}
      - alert: DexLockNoLocks
        expr: dexlock_majority == 0 or dexlock_problem{subject="server",kind="blocked"}
        for: 1m
        labels: {severity: critical}
      - alert: DexLockServerFailed
        expr: up{job="dex-lock"} == 0 or dexlock_healthy == 0 or dexlock_voting == 0
        for: 10m
        labels: {severity: warning}
      - alert: DexLockCertificateExpires
        expr: dexlock_certificate_expiry_time_seconds - time() < 28 * 86400
        labels: {severity: warning}
      - alert: DexLockReloadFailed
        expr: dexlock_reload_failed == 1
        labels: {severity: warning}
      - alert: DexLockCommitsFail
        expr: increase(dexlock_commits_failed_total[10m]) > 0
        labels: {severity: warning}
      - alert: DexLockRecordDamaged
        expr: dexlock_requests_total{outcome="corrupt"} > 0
        labels: {severity: warning}
      - alert: DexLockCommitsSlow
        expr: histogram_quantile(0.99, rate(dexlock_commit_seconds_bucket[5m])) > 0.25
        labels: {severity: warning}
      - alert: DexLockConnectionsHigh
        expr: sum without (transport) (dexlock_connections) > 0.8 * dexlock_connections_limit
        labels: {severity: warning}
      - alert: DexLockTlsRefused
        expr: increase(dexlock_connections_refused_total{reason="tls"}[1h]) > 0
        labels: {severity: warning}
      - alert: DexLockRequestsRefused
        expr: increase(dexlock_requests_refused_total[1h]) > 0
        labels: {severity: warning}
      - alert: DexLockQueueNeverEmpty
        expr: min_over_time(dexlock_tickets[30m]) > 0
        labels: {severity: warning}
