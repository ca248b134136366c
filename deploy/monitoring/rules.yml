# Alerts for a Weir cluster. Each says what to type next.
groups:
  - name: weir
    rules:
      - alert: WeirHasNoLeader
        expr: (sum(weir_job_manager_leads) or vector(0)) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No job manager leads
          description: More than half of the job managers have to run. Until one leads, jobs end when their lease is over. `weir nodes` shows who answers.

      - alert: WeirJobFailed
        expr: weir_job_phase{phase="failed"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pipeline }} has failed for good"
          description: "`weir info {{ $labels.pipeline }}` names the reason. `weir run` goes on from its last checkpoint."

      - alert: WeirJobDoesNotRun
        expr: weir_job_phase{phase=~"created|initializing|restarting"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pipeline }} is {{ $labels.phase }} for 5 minutes"
          description: "`weir list` says what it waits for: slots, a broker, a table."

      - alert: WeirJobRestarts
        expr: increase(weir_job_restarts_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pipeline }} restarted {{ $value | humanize }} times in 15 minutes"
          description: "`weir info {{ $labels.pipeline }}` has the last failures."

      - alert: WeirCheckpointsStand
        expr: time() - weir_checkpoint_last_completed_seconds > 600 and on(pipeline) weir_job_phase{phase="running"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pipeline }} has had no checkpoint for {{ $value | humanizeDuration }}"
          description: "Its output is not committed either. `weir info {{ $labels.pipeline }}` says why. Set the 10 minutes above the job's own checkpoint interval."

      - alert: WeirNoCheckpointCompletes
        expr: weir_job_phase{phase="running"} == 1 unless on(pipeline) weir_checkpoint_last_completed_seconds unless on(pipeline) weir_job_idle == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pipeline }} runs, but none of its recent checkpoints has completed"
          description: "Its output is not committed either. `weir info {{ $labels.pipeline }}` says why. Set the 10 minutes above the job's own checkpoint interval."

      - alert: WeirFallsBehind
        expr: weir_source_lag_records > 100000 and deriv(weir_source_lag_records[15m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pipeline }} reads {{ $labels.operator }} more slowly than it grows"
          description: "{{ $value | humanize }} records wait. `weir info {{ $labels.pipeline }}` names the slowest operator, `weir rescale` gives it more subtasks."

      - alert: WeirStaysBehind
        expr: weir_job_problem{kind="behind"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pipeline }} has been far behind its input for 5 minutes"
          description: "`weir why {{ $labels.pipeline }}` says what it waits for."

      - alert: WeirJobIsBlocked
        expr: weir_job_problem{kind="job_blocked"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pipeline }} cannot use an external system"
          description: "`weir info {{ $labels.pipeline }}` names the system and its error."

      - alert: WeirRejectsEveryRecord
        expr: weir_job_problem{kind="records_rejected"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pipeline }} rejects every record"
          description: "`weir errors list {{ $labels.pipeline }}` or `weir log {{ $labels.pipeline }}` has the reasons."

      - alert: WeirDroppedRetractions
        expr: weir_job_problem{kind="retractions_dropped"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.pipeline }} has dropped retractions, so its results are wrong"
          description: "Remove the state TTL, and recompute the results with `weir rebuild`."

      - alert: WeirDropsLateRows
        expr: increase(weir_operator_late_records_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.operator }} of {{ $labels.pipeline }} dropped {{ $value | humanize }} rows that came too late"
          description: A longer watermark delay or allowed lateness would include them.

      - alert: WeirLostTaskManager
        expr: count(weir_task_manager_slots) < max_over_time(count(weir_task_manager_slots)[1h:1m])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster has {{ $value }} task managers, and had more within the hour
          description: "`weir nodes` shows who is there."

      - alert: WeirNodeIsSick
        expr: weir_node_sick == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.role }} {{ $labels.node }} cannot write to its disks"
          description: "Others do its work if they can. `weir nodes` names the cause. It returns by itself once it can write."

      - alert: WeirDiskFillsUp
        expr: weir_node_disk_free_bytes / weir_node_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.folder }} on {{ $labels.node }} has {{ $value | humanizePercentage }} left"
          description: "Make room or enlarge it. The node gives up its work when the disk is full."

      - alert: WeirCertificateExpires
        expr: weir_node_certificate_expiry_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.role }} {{ $labels.node }} expires in {{ $value | humanizeDuration }}"
          description: "Run `weir ca --renew` with its name and copy the files to the node, which needs no restart. For short-lived certificates, lower the 30 days."

      - alert: WeirAuthorityExpires
        expr: min(weir_node_ca_expiry_seconds) - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The cluster's certificate authority expires in {{ $value | humanizeDuration }}"
          description: "`weir ca --rotate-ca add` begins the move to a new one."

      - alert: WeirKeysAreNotReloaded
        expr: weir_node_key_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.role }} {{ $labels.node }} cannot use its certificate or secret files"
          description: "It runs with their previous content, and would not start again. `weir nodes keys` shows the reason."
