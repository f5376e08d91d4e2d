# Alerts if the job under the lock "backup" has not succeeded for 26 hours. Copy the rule for each
# job, and change the lock name in both places. docs/monitoring.md explains the rule.
groups:
  - name: dex-lock-jobs
    rules:
      - alert: DexLockJobMissed
        expr: absent(-300 < time() - dexlock_job_last_success_time_seconds{lock="backup"} <= 26 * 3600)
        for: 10m
        labels: {severity: critical, lock: backup}
        annotations:
          summary: "No recent success is recorded for {{ $labels.lock }}"
          description: "Run dex-lock show {{ $labels.lock }} to see its last run."
