# A nightly report. Kubernetes may start two pods for one scheduled time, but only one of them creates the report, and
# two reports never overlap. The image must contain dex-lock. Apply role.yaml first.
# To repeat a report that has succeeded, list the due times with `dex-lock once nightly-report`, run
# `dex-lock once nightly-report DUE_TIME --reset`, and create a Job from this CronJob.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: nightly-report
spec:
  # Keep --schedule below in step with these two lines. Zones other than UTC need tzdata in the image.
  schedule: "7 3 * * *"
  timeZone: Etc/UTC
  jobTemplate:
    spec:
      # This must exceed --timeout plus --max-run. A pod needs the whole timeout to take over from one that has crashed.
      activeDeadlineSeconds: 8100
      template:
        spec:
          serviceAccountName: dex-lock
          restartPolicy: Never
          containers:
            - name: report
              image: my-app:1.4.2
              command: [dex-lock, run, --schedule, "CRON_TZ=UTC 7 3 * * *", --timeout, 5m, --max-run, 2h,
                        nightly-report, --, ./report.sh]
              env:
                - name: DEXLOCK_SERVERS
                  value: kubernetes://
