# Alerts for Prometheus. Docs/Guides/Monitor.md explains the setup.
#
# A `page` needs a person now, and a `ticket` needs one within a day. Each alert links to a section
# of Docs/Guides/Runbooks.md. The external label `tenon_runbooks` is the URL of that document.
groups:
  - name: tenon
    rules:
      # A dead man's switch. Route it to a service that pages when it stays away.
      - alert: TenonMonitorAlive
        expr: count(up{job=~"tenon|tenon-standby"}) > 0
        labels: {severity: heartbeat}
        annotations:
          summary: 'Prometheus watches Tenon. This alert always fires'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-monitor-is-lost'

      - alert: TenonNodeDown
        expr: up{job=~"tenon|tenon-standby"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-node-is-down'

      - alert: TenonNodeNotReady
        expr: tenon_ready == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} runs, but is not ready'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-node-is-not-ready'

      - alert: TenonTabletWithoutLeader
        expr: max by (job, keyspace) (tenon_tablets_leaderless) > 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: 'A tablet of {{ $labels.keyspace }} has no leader'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-tablet-has-no-leader'

      # A node that is cut off counts all others as lost, so the best view of all nodes counts.
      - alert: TenonKeyspaceStopped
        expr: min by (job, keyspace) (tenon_keyspace_stopped) == 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.keyspace }} takes no writes: `tenon status` names the next step'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-keyspace-is-stopped'

      - alert: TenonNoSpareFailure
        expr: max by (job, keyspace) (tenon_spare_failures{level="node"}) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.keyspace }} survives no further failure'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-keyspace-has-no-spare'

      - alert: TenonDataDamaged
        expr: |
          sum by (job, instance) (increase(tenon_damage_found_total[1h])) > 0
            or sum by (job, instance) (increase(tenon_digest_mismatches_total[1h])) > 0
            or sum by (job, instance) (tenon_replicas_quarantined) > 0
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} has found damaged or unequal data'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#data-is-damaged'

      - alert: TenonDiskFull
        expr: tenon_disk_short == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The disk of {{ $labels.instance }} is full'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-disk-fills-up'

      - alert: TenonDiskStalled
        expr: max by (job) (tenon_findings{kind="diskStalled"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The disk of a node hangs'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-node-is-sick'

      - alert: TenonDiskFullWithinHours
        expr: predict_linear(tenon_disk_free_bytes[1h], 4 * 3600) <= 0
        for: 15m
        labels: {severity: page}
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within 4 hours'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-disk-fills-up'

      - alert: TenonDiskFullWithinADay
        expr: predict_linear(tenon_disk_free_bytes[6h], 24 * 3600) <= 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within 24 hours'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-disk-fills-up'

      - alert: TenonKeyspaceAtRisk
        expr: min by (job, keyspace) (tenon_keyspace_at_risk) == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.keyspace }} would not survive a loss that its policy names'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-keyspace-has-no-spare'

      - alert: TenonNodeSlow
        expr: max by (job) (tenon_findings{kind="nodeSlow"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'A node is much slower than its peers'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-node-is-sick'

      - alert: TenonTooFewCopies
        expr: min by (job) (tenon_findings{kind="tooFewCopies"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'A keyspace has too few copies'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-keyspace-has-no-spare'

      - alert: TenonMoveBlocked
        expr: min by (job) (tenon_findings{kind="moveBlocked"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'A move of replicas does not end'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-move-does-not-end'

      - alert: TenonRestoreUnfinished
        expr: min by (job) (tenon_findings{kind="restoring"}) > 0
        for: 12h
        labels: {severity: ticket}
        annotations:
          summary: 'A keyspace has been closed for a restore for 12 hours'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-restore-is-unfinished'

      # Set your own budget here. A commit between cities takes at least their round trip.
      - alert: TenonSlowPuts
        expr: |
          histogram_quantile(0.99, sum by (job, keyspace, le) (
            rate(tenon_request_duration_seconds_bucket{op="put"}[5m]))) > 0.125
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'The p99 of puts to {{ $labels.keyspace }} is over its budget'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#requests-are-slow'

      # One failover causes some unknown outcomes, which clients resolve by their retries.
      - alert: TenonUnknownOutcomes
        expr: sum by (job, keyspace) (rate(tenon_unknown_outcomes_total[2m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Writes to {{ $labels.keyspace }} keep ending with an unknown outcome'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#outcomes-are-unknown'

      - alert: TenonOverloaded
        expr: sum by (job, instance) (rate(tenon_refusals_total{reason="overloaded"}[2m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} refuses requests as overloaded'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#requests-are-slow'

      - alert: TenonQuotaAlmostFull
        expr: max by (job, keyspace) (tenon_quota_used_bytes / tenon_quota_limit_bytes) > 0.85
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.keyspace }} uses over 85 % of its quota'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-keyspace-is-almost-full'

      - alert: TenonSlowLogSyncs
        expr: histogram_quantile(0.9, rate(tenon_log_sync_duration_seconds_bucket[5m])) > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'The log syncs of {{ $labels.instance }} take over 50 ms'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-disk-is-slow'

      - alert: TenonFailurePredicted
        expr: tenon_predicted_failure == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} is ten times slower than usual, and may fail'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-disk-is-slow'

      - alert: TenonReplicaLags
        expr: max by (job, peer) (tenon_replication_lag_seconds) > 60
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.peer }} is more than a minute behind'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-replica-lags'

      - alert: TenonLineFull
        expr: avg_over_time(tenon_peer_line_full[5m]) > 0.5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'The line from {{ $labels.instance }} to {{ $labels.peer }} is full'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-line-is-full'

      - alert: TenonClockOff
        expr: abs(tenon_clock_error_seconds) > 0.2 or tenon_clock_stopped == 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: 'The clock of {{ $labels.instance }} is wrong'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-clock-is-wrong'

      - alert: TenonTimeAhead
        expr: max by (job) (tenon_clock_ahead_seconds) > 10
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: 'The cluster time is ahead of the clocks'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#the-cluster-time-is-ahead'

      # One failover causes an election for each tablet, so the rule counts the scrapes with elections.
      - alert: TenonFrequentElections
        expr: changes(tenon_elections_total[10m]) >= 3
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has begun elections three times in 10 minutes'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#leaders-change-often'

      - alert: TenonCertificateExpires
        expr: tenon_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: ticket}
        annotations:
          summary: 'A {{ $labels.role }} certificate at {{ $labels.instance }} expires within 30 days'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-certificate-expires'

      - alert: TenonMasterKeyFails
        expr: tenon_master_key_failing == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} could not start again: keep it running, and restore its master key or rewrap'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-master-key-fails'

      - alert: TenonAuditEventsLost
        expr: increase(tenon_audit_events_lost_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has lost events of the audit log'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#audit-events-are-lost'

      - alert: TenonMemoryBudgetExceeded
        expr: tenon_memory_excess_bytes > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} lacks memory for writes'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#memory-is-short'

      - alert: TenonNoBackup
        expr: max by (job) (tenon_backups) == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'The cluster has no backup'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#no-backup-exists'

      - alert: TenonReplicasDiffered
        expr: max by (job) (tenon_comparison_tablets{result="differing"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: 'The scheduled comparison has found unequal replicas'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#replicas-differ-or-are-not-compared'

      - alert: TenonComparisonIncomplete
        expr: min by (job) (tenon_comparison_tablets{result="incomplete"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Some replicas could not be compared'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#replicas-differ-or-are-not-compared'

      - alert: TenonComparisonOverdue
        expr: time() - max by (job) (tenon_comparison_due_timestamp_seconds != 0) > 86400
        labels: {severity: ticket}
        annotations:
          summary: 'The comparison of replicas is a day late'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#replicas-differ-or-are-not-compared'

      # The backup of a standby ages while no new state arrives, so in a pair the finding decides.
      - alert: TenonBackupOld
        expr: >-
          time() - max by (job, backup) (tenon_backup_closed_timestamp_seconds > 0)
          > 5 * max by (job, backup) (tenon_backup_interval_seconds)
          unless on (job) (max by (job) (tenon_pair_role{role="none"}) == 0
          and min by (job) (tenon_findings{kind="backupLate"}) == 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The backup {{ $labels.backup }} is five intervals old'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-backup-is-old'

      - alert: TenonBackupIncomplete
        expr: max by (job, backup) (tenon_backup_closed_timestamp_seconds) == 0
        for: 12h
        labels: {severity: ticket}
        annotations:
          summary: 'The backup {{ $labels.backup }} has no full copy after 12 hours'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-backup-is-old'

      - alert: TenonBackupDamaged
        expr: max by (job) (tenon_findings{kind="backupDamaged"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: 'A file of a backup is damaged or missing'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-backup-is-damaged'

      - alert: TenonBackupKeyNotStored
        expr: max by (job) (tenon_backup_key_not_stored) == 1
        for: 15m
        labels: {severity: page}
        annotations:
          summary: 'No stored key opens the newest backups'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#no-stored-key-opens-a-backup'

      # A node that is cut off hears no follower, so the best view of all nodes counts.
      - alert: TenonStandbyBehind
        expr: min by (job) (tenon_findings{kind="standbyBehind"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: 'The standby is behind: `tenon status` names the cause'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#the-standby-is-behind'

      - alert: TenonStandbyDiffers
        expr: max by (job) (tenon_findings{kind="standbyDiffers"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The standby differs from the primary'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#the-standby-differs'

      # A switch-over waits up to 30 s for its last round.
      - alert: TenonPromotionUnfinished
        expr: max by (job) (tenon_findings{kind="promotionUnfinished"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'A promotion is unfinished, and no client can write'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-promotion-is-unfinished'

      - alert: TenonWindowOpen
        expr: max by (job) (tenon_findings{kind="windowOpen"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The old primary may still take writes'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#the-old-primary-needs-a-fail-back'

      - alert: TenonClusterDeposed
        expr: max by (job) (tenon_findings{kind="deposed"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: 'The partner was promoted by force, and this cluster serves no data'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#the-old-primary-needs-a-fail-back'

      # In a cluster of several cities, the time is 0 until a city drill has passed.
      - alert: TenonCityDrillOverdue
        expr: time() - max by (job) (tenon_drill_passed_timestamp_seconds{level="city"}) > 90 * 86400
        labels: {severity: ticket}
        annotations:
          summary: 'No city drill has passed for 90 days'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-drill-is-overdue'

      # In a cluster of one city, the largest loss is that of a datacenter, or else of a node.
      - alert: TenonDrillOverdue
        expr: >-
          time() - (max by (job) (tenon_drill_passed_timestamp_seconds{level="dc"})
          or max by (job) (tenon_drill_passed_timestamp_seconds)) > 90 * 86400
          unless on (job) tenon_drill_passed_timestamp_seconds{level="city"}
        labels: {severity: ticket}
        annotations:
          summary: 'No drill of the largest loss has passed for 90 days'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-drill-is-overdue'

      - alert: TenonFaultInjectionEnabled
        expr: tenon_fault_injection_enabled == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} accepts injected faults'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#fault-injection-is-enabled'
