# A nightly report. Kubernetes may start two pods for one scheduled time, but only one of them creates the report, and
# two reports never overlap. The image must contain dex-lock. Apply role.yaml first.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: nightly-report
spec:
  schedule: "7 2 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          serviceAccountName: dex-lock
          restartPolicy: Never
          containers:
            - name: report
              image: my-app:1.4.2
              command: [dex-lock, run, --once, $(JOB_NAME), nightly-report, --, ./report.sh]
              env:
                - name: DEXLOCK_SERVERS
                  value: kubernetes://
                # The name of a Job is derived from its scheduled time.
                - name: JOB_NAME
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.labels['job-name']
