# Prometheus alerting rules for Decree. Add this file to `rule_files`.
# The rules expect one scrape job per cluster, with a job name that begins with "decree". See metrics.md in this
# directory for how to respond to each alert.
# They work with scrape intervals of up to a minute. If `evaluation_interval` is shorter than the scrape interval, a
# single scrape during a restart can raise an alert.
groups:
  - name: decree
    rules:
      - alert: DecreeNodeDown
        expr: up{job=~"decree.*"} < 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer."

      # When all nodes are down, their metrics are missing. If Prometheus no longer discovers any node, so is `up`.
      - alert: DecreeDown
        expr: max by (job) (up{job=~"decree.*"}) < 1 or absent(up{job=~"decree.*"})
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "No node of {{ or $labels.job `any cluster` }} answers."

      # Node roles are unreliable here: nodes are scraped at different times, and leadership rotates between scrapes.
      - alert: DecreeNoLeader
        expr: max by (job) (decree_leader_known) < 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has no leader, so that it serves no calls."

      - alert: DecreeNoMajority
        expr: decree_members_reachable <= decree_members / 2 and decree_members > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reaches only {{ $value }} members, which is no majority."

      - alert: DecreeMemberUnreachable
        expr: decree_peer_reachable < 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $labels.peer }}."

      - alert: DecreeNodeBehind
        expr: decree_lag_slots > 1000
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} slots behind."

      - alert: DecreeFull
        expr: decree_data_full > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} is full, and the cluster rejects writes that add data."

      - alert: DecreeNearlyFull
        expr: decree_disk_free_bytes < 0.1 * decree_disk_size_bytes or decree_data_bytes > 0.8 * decree_data_max_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has little room left for data."

      - alert: DecreeSlowDisk
        expr: histogram_quantile(0.99, rate(decree_disk_sync_duration_seconds_bucket[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "One write in a hundred takes {{ $value | humanizeDuration }} on the disk of {{ $labels.instance }}."

      - alert: DecreeOverloaded
        expr: sum by (job) (rate(decree_transactions_total{outcome="overloaded"}[5m])) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} refuses {{ $value | humanize }} calls a second because it is overloaded."

      - alert: DecreeSlowCalls
        expr: histogram_quantile(0.9, sum by (job, le) (rate(decree_call_duration_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "One call in ten takes {{ $value | humanizeDuration }} in {{ $labels.job }}."

      - alert: DecreeProgramFailing
        expr: sum by (job, program) (rate(decree_program_failures_total[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.program }} fails {{ $value | humanize }} times a second in {{ $labels.job }}."

      - alert: DecreeConnectionsLow
        expr: decree_connections > 0.9 * decree_connections_max
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} connections, and will soon reject new clients."

      # These two metrics exist only for credentials that are in use and expire soon.
      - alert: DecreeTokenExpires
        expr: min by (job, token) (decree_token_expiry_timestamp_seconds) - time()
        labels:
          severity: warning
        annotations:
          summary: "The token {{ $labels.token }} of {{ $labels.job }} expires in {{ $value | humanizeDuration }}."

      - alert: DecreeClientCertificateExpires
        expr: min by (job) (decree_client_certificate_expiry_timestamp_seconds) - time()
        labels:
          severity: warning
        annotations:
          summary: "The certificate of a client of {{ $labels.job }} expires in {{ $value | humanizeDuration }}."

      - alert: DecreeTokenRejected
        expr: sum by (job, token) (rate(decree_token_rejections_total[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} keeps rejecting the token {{ $labels.token }}."

      # The minimum ignores a follower that is merely behind.
      - alert: DecreeExpiryLate
        expr: min by (job) (decree_expiry_lag_seconds) > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} deletes expired keys {{ $value | humanizeDuration }} late."

      - alert: DecreeBusyEventLoop
        expr: decree_nodejs_eventloop_lag_p99_seconds > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is delayed by {{ $value | humanizeDuration }}."

      - alert: DecreeLeaderLost
        expr: sum by (job) (increase(decree_leader_changes_total{planned="false"}[15m])) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has lost its leader several times in 15 minutes."

      - alert: DecreeDataFault
        expr: decree_data_faults > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} holds different or damaged data."

      - alert: DecreeDataMissing
        expr: decree_data_missing > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has started without its data."

      - alert: DecreeDataUnsaved
        expr: decree_data_unsaved > 0
        labels:
          severity: critical
        annotations:
          summary: "The data files of {{ $labels.instance }} were deleted. Do not stop the node."

      - alert: DecreeFilesDeleted
        expr: decree_data_files_deleted > 0 unless decree_data_unsaved > 0
        labels:
          severity: warning
        annotations:
          summary: "The data files of {{ $labels.instance }} were deleted, and the node has rewritten them."

      - alert: DecreeAuditIncomplete
        expr: time() - decree_audit_lost_timestamp_seconds < 86400
        labels:
          severity: warning
        annotations:
          summary: "The audit log of {{ $labels.instance }} may have lost lines {{ $value | humanizeDuration }} ago."

      - alert: DecreeClockOff
        expr: abs(decree_clock_ahead_seconds) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value }} s off."

      - alert: DecreeCertificateExpires
        expr: decree_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."

      # These metrics come from the file that `client backup --every` writes for node_exporter. Ages are measured at the
      # time of the scrape, because `time()` would add up to one scrape interval.
      - alert: DecreeBackupOld
        expr: abs(timestamp(decree_backup_timestamp_seconds) - decree_backup_timestamp_seconds) > 2 * decree_backup_interval_seconds
        labels:
          severity: warning
        annotations:
          summary: "The latest backup in {{ $labels.directory }} is {{ $value | humanizeDuration }} old."

      - alert: DecreeBackupBehind
        expr: timestamp(decree_backup_recorded_timestamp_seconds) - decree_backup_recorded_timestamp_seconds > 60
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The continuous backup in {{ $labels.directory }} is {{ $value | humanizeDuration }} behind."

      # `for` must exceed the time that it takes to copy a full backup.
      - alert: DecreeBackupNotCopied
        expr: (decree_backup_recorded_timestamp_seconds or decree_backup_timestamp_seconds) - decree_backup_archived_timestamp_seconds > 300
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The archive command has not copied the recent backups in {{ $labels.directory }}."

      # The hourly check reports 0 if it fails.
      - alert: DecreeBackupNotVerified
        expr: decree_backup_verified_timestamp_seconds == 0 or time() - decree_backup_verified_timestamp_seconds > 3 * 3600
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} could not verify a recent backup in the bucket."

      - alert: DecreeBackupSpaceLow
        expr: decree_backup_space_low > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.directory }} is short of disk space, so backups are deleted early or not written."

      # The other backup alerts need the metrics, which vanish with their machine. 15 days is Prometheus' default retention.
      - alert: DecreeBackupMetricsMissing
        expr: max by (instance, directory) (last_over_time(decree_backup_interval_seconds[15d])) unless on (instance, directory) decree_backup_interval_seconds
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} no longer reports on the backups in {{ $labels.directory }}."
