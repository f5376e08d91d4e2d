# Alerts for each job that uses `dex-lock run --schedule` and is late or has missed a run, unless it is snoozed. It also alerts
# if a job has moved, or if no scheduled job is visible at all. docs/monitoring.md explains how to collect the metrics.
groups:
  - name: dex-lock-jobs
    rules:
      - alert: DexLockJobLate
        expr: >-
          time() > max by (lock) (dexlock_job_deadline_time_seconds)
          unless on (lock) dexlock_job_snoozed_until_time_seconds > time()
          or absent(dexlock_job_deadline_time_seconds)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ if $labels.lock }}{{ $labels.lock }} is late{{ else }}No scheduled job is visible{{ end }}"
          # The verdict is not a label of the alert, because each change of the host would restart the alert.
          description: &verdict >-
            {{ with printf "dexlock_job_verdict{lock=%q}" $labels.lock | query }}{{ with (first .).Labels }}Verdict:
            {{ .verdict }}{{ with .host }}, host {{ . }}{{ end }}{{ with .exit_status }}, exit status {{ . }}{{ end }}.
            {{ end }}{{ end }}Run dex-lock check --all for details.
      - alert: DexLockJobMissedRun
        expr: >-
          max by (lock) (dexlock_job_missed_runs) > 0
          unless on (lock) dexlock_job_snoozed_until_time_seconds > time()
          unless on (lock) ALERTS{alertname="DexLockJobLate",alertstate="firing"}
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.lock }} has missed a run"
          description: *verdict
      - alert: DexLockJobMoved
        expr: max by (name) (dexlock_problem{subject="job",kind="moved"})
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.name }} has moved to other lock servers"
          description: "Monitor it there, and then run dex-lock once {{ $labels.name }} --reset on the old servers."
