# Runs a swarm as 64 pods. Pod i runs shard i, without coordination; `bitcraps-sim merge` combines the
# results, and fails if a shard is missing or was interrupted. It needs the image of the Dockerfile
# beside it, and a ReadWriteMany volume claim `bitcraps-swarm`.
#
#   docker build -f sim/deploy/Dockerfile -t bitcraps-sim:latest .
#   kubectl apply -f sim/deploy/kubernetes.yaml
#   bitcraps-sim merge results/*.jsonl --junit swarm.xml
#
# To judge the runs so far, or a Job that you have ended early, add --partial.
apiVersion: batch/v1
kind: Job
metadata:
  name: bitcraps-swarm
spec:
  completionMode: Indexed
  completions: 64
  parallelism: 16
  backoffLimitPerIndex: 2
  maxFailedIndexes: 64
  podFailurePolicy:
    rules:
      # A failed check is a result, and is not retried.
      - action: FailIndex
        onExitCodes:
          containerName: swarm
          operator: In
          values: [2, 10, 11, 12, 13, 14]
      # A lost machine is not a failure.
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
  template:
    spec:
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: swarm
          image: bitcraps-sim:latest
          imagePullPolicy: IfNotPresent
          command: ["bitcraps-sim"]
          args:
            - swarm
            - --seeds=1..64000
            - --shard=$(JOB_COMPLETION_INDEX)/64
            - --jobs=2
            - --budget=1h
            - --json=/results/$(JOB_COMPLETION_INDEX).jsonl
            - --keep=/results
          env:
            - name: JOB_COMPLETION_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
          resources:
            requests:
              cpu: "2"
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: bitcraps-swarm
