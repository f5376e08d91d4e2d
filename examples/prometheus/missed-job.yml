# Alerts if the job under the lock "backup" has not succeeded for 26 hours, or has crashed. Copy the
# rules for each job, and change the lock name everywhere. docs/monitoring.md explains the rules.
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
      - alert: DexLockJobCrashed
        expr: max by (lock) (dexlock_job_last_run_crashed{lock="backup"}) == 1
        labels: {severity: warning}
        annotations:
          summary: "The latest run of {{ $labels.lock }} has crashed"
          description: "Run dex-lock history {{ $labels.lock }} to see where it ran."
