# Runs `whitewater test` as an indexed job. Set the image, which Dockerfile builds. See `whitewater manual schedulers`.
# The number after `auto/` is the total number of shards, and must match `completions`.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: whitewater
spec:
  # Each pod writes to its own folder on this volume.
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: whitewater
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  backoffLimit: 6
  podFailurePolicy:
    rules:
      # An evicted or preempted pod is replaced, and does not count towards `backoffLimit`.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      # Retrying cannot fix a usage error or an invalid project file.
      - action: FailJob
        onExitCodes:
          operator: In
          values: [2]
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: whitewater
          image: REGISTRY/whitewater
          resources:
            limits:
              cpu: "2"
          workingDir: /project
          command: [sh, -c]
          args:
            - |
              # Forward an eviction's SIGTERM, so that Whitewater saves its progress.
              trap 'kill $!; wait $!; exit 143' TERM
              whitewater test --project whitewater.toml --profile nightly --first-seed 1 --no-build \
                --shard auto/8 --resume --report-dir "/campaign/shards/$JOB_COMPLETION_INDEX" &
              wait $!
              code=$?
              # These codes are test results, which the merge reports. They must not restart the pod.
              case $code in 1|3|4|6) exit 0 ;; *) exit $code ;; esac
          volumeMounts:
            - name: campaign
              mountPath: /campaign
      volumes:
        - name: campaign
          persistentVolumeClaim:
            claimName: whitewater
---
apiVersion: batch/v1
kind: Job
metadata:
  name: whitewater-merge
  labels:
    step: merge
spec:
  backoffLimit: 0
  podFailurePolicy:
    rules:
      # An evicted or preempted pod is replaced, and does not count towards `backoffLimit`.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: whitewater
          image: REGISTRY/whitewater
          workingDir: /campaign
          command: [sh, -c]
          args:
            # With a copy of the project file, regressions get the same path on the volume as in your project.
            - cp /project/whitewater.toml . && exec whitewater merge shards --project whitewater.toml
          volumeMounts:
            - name: campaign
              mountPath: /campaign
      volumes:
        - name: campaign
          persistentVolumeClaim:
            claimName: whitewater
