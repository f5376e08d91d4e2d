name: dex-lock
description: Reserves a distributed lock for a job or for a whole workflow run, and releases it afterwards.
branding:
  icon: lock
  color: blue
inputs:
  lock:
    description: The name of the lock. Every mode except "install" requires it.
  mode:
    description: >-
      With "job", the reservation ends with this job. To keep it for the whole run, use "start" in the first job,
      "continue" in later jobs, and "end" in a last job that always runs. With "install", the action only puts the
      program from "archive" on PATH.
    default: job
  for:
    description: >-
      The time after which the reservation expires, such as 2h. The modes "start" and "continue" require it. Without
      it, the reservation is renewed while the job runs, and a waiting job gets the lock within three minutes if
      the runner dies.
      Set it in container jobs on self-hosted runners, where renewals continue for as long as the container runs.
  id:
    description: >-
      Separates the deployments of one run, such as the calls of a reusable workflow. Pass the same value to "start",
      "continue" and "end".
  wait:
    description: The longest time to wait for the lock, such as 20m. By default, there is no limit.
  of:
    description: The number of reservations that may exist at the same time. By default, the lock is exclusive.
  note:
    description: The text that waiting clients see. The default is the address of this run.
  archive:
    description: The URL or path of a dex-lock release archive. By default, the program comes from PATH.
  sha256:
    description: The SHA-256 checksum of the archive. It is required with "archive".
outputs:
  key:
    description: The key of the reservation. Later steps also receive it in DEXLOCK_AS.
runs:
  using: node24
  main: packaging/github-action/main.cjs
  post: packaging/github-action/post.cjs
  post-if: always()
