# A firing and a quiet case for each alert: promtool test rules deploy/monitoring/alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: TenonMonitorAlive fires, even if all nodes are down
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'up{job="tenon",instance="n1"}', values: '0x5'}
    alert_rule_test:
      - alertname: TenonMonitorAlive
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: heartbeat}
            exp_annotations: {summary: 'Prometheus watches Tenon. This alert always fires', runbook_url: 'Runbooks.md#a-monitor-is-lost'}
  - name: TenonMonitorAlive is quiet if Prometheus lacks the job
    interval: 1m
    input_series:
      - {series: 'up{job="other",instance="n1"}', values: '1x5'}
    alert_rule_test: [{alertname: TenonMonitorAlive, eval_time: 1m, exp_alerts: []}]

  - name: TenonNodeDown fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'up{job="tenon",instance="n1"}', values: '1 0x5'}
      - {series: 'up{job="tenon-standby",instance="s1"}', values: '1 0x5'}
    alert_rule_test:
      - alertname: TenonNodeDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon-standby, instance: s1}
            exp_annotations: {summary: 's1 does not answer', runbook_url: 'Runbooks.md#a-node-is-down'}
          - exp_labels: {severity: page, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 does not answer', runbook_url: 'Runbooks.md#a-node-is-down'}
  - name: TenonNodeDown is quiet
    interval: 1m
    input_series:
      - {series: 'up{job="tenon",instance="n1"}', values: '1 0 1x4'}
    alert_rule_test: [{alertname: TenonNodeDown, eval_time: 1m, exp_alerts: []}]

  - name: TenonNodeNotReady fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_ready{job="tenon",instance="n1"}', values: '1 0x5'}
    alert_rule_test:
      - alertname: TenonNodeNotReady
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 runs, but is not ready', runbook_url: 'Runbooks.md#a-node-is-not-ready'}
  - name: TenonNodeNotReady is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_ready{job="tenon",instance="n1"}', values: '1 0 1x4'}
    alert_rule_test: [{alertname: TenonNodeNotReady, eval_time: 3m, exp_alerts: []}]

  - name: TenonTabletWithoutLeader fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_tablets_leaderless{job="tenon",instance="n1",keyspace="accounts"}', values: '0 2x5'}
    alert_rule_test:
      - alertname: TenonTabletWithoutLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, keyspace: accounts}
            exp_annotations: {summary: 'A tablet of accounts has no leader', runbook_url: 'Runbooks.md#a-tablet-has-no-leader'}
  - name: TenonTabletWithoutLeader is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_tablets_leaderless{job="tenon",instance="n1",keyspace="accounts"}', values: '0 2 0x4'}
    alert_rule_test: [{alertname: TenonTabletWithoutLeader, eval_time: 1m, exp_alerts: []}]

  - name: TenonNoSpareFailure fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_spare_failures{job="tenon",instance="n1",keyspace="accounts",level="node"}', values: '1 0x5'}
    alert_rule_test:
      - alertname: TenonNoSpareFailure
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, keyspace: accounts}
            exp_annotations: {summary: 'accounts survives no further failure', runbook_url: 'Runbooks.md#a-keyspace-has-no-spare'}
  - name: TenonNoSpareFailure is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_spare_failures{job="tenon",instance="n1",keyspace="accounts",level="node"}', values: '-1x5'}
      - {series: 'tenon_spare_failures{job="tenon",instance="n2",keyspace="accounts",level="node"}', values: '1x5'}
    alert_rule_test: [{alertname: TenonNoSpareFailure, eval_time: 3m, exp_alerts: []}]

  - name: TenonKeyspaceStopped fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_keyspace_stopped{job="tenon",instance="n1",keyspace="accounts"}', values: '0 1x20'}
    alert_rule_test:
      - alertname: TenonKeyspaceStopped
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, keyspace: accounts}
            exp_annotations: {summary: 'accounts takes no writes: `tenon status` names the next step', runbook_url: 'Runbooks.md#a-keyspace-is-stopped'}
  - name: TenonKeyspaceStopped is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_keyspace_stopped{job="tenon",instance="n1",keyspace="accounts"}', values: '1x20'}
      - {series: 'tenon_keyspace_stopped{job="tenon",instance="n2",keyspace="accounts"}', values: '0x20'}
    alert_rule_test: [{alertname: TenonKeyspaceStopped, eval_time: 20m, exp_alerts: []}]

  - name: TenonDiskFull fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_disk_short{job="tenon",instance="n1"}', values: '0 1x70'}
    alert_rule_test:
      - alertname: TenonDiskFull
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, instance: n1}
            exp_annotations: {summary: 'The disk of n1 is full', runbook_url: 'Runbooks.md#a-disk-fills-up'}
  - name: TenonDiskFull is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_disk_short{job="tenon",instance="n1"}', values: '1x10 0x10'}
    alert_rule_test: [{alertname: TenonDiskFull, eval_time: 20m, exp_alerts: []}]

  - name: TenonDiskStalled fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="diskStalled"}', values: '0 1x20'}
    alert_rule_test:
      - alertname: TenonDiskStalled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'The disk of a node hangs', runbook_url: 'Runbooks.md#a-node-is-sick'}
  - name: TenonDiskStalled is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="diskStalled"}', values: '1x10 0x10'}
    alert_rule_test: [{alertname: TenonDiskStalled, eval_time: 20m, exp_alerts: []}]

  - name: TenonNodeSlow fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="nodeSlow"}', values: '0 1x20'}
    alert_rule_test:
      - alertname: TenonNodeSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'A node is much slower than its peers', runbook_url: 'Runbooks.md#a-node-is-sick'}
  - name: TenonNodeSlow is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="nodeSlow"}', values: '1x10 0x10'}
    alert_rule_test: [{alertname: TenonNodeSlow, eval_time: 20m, exp_alerts: []}]

  - name: TenonTooFewCopies fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="tooFewCopies"}', values: '0 1x20'}
    alert_rule_test:
      - alertname: TenonTooFewCopies
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'A keyspace has too few copies', runbook_url: 'Runbooks.md#a-keyspace-has-no-spare'}
  - name: TenonTooFewCopies is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="tooFewCopies"}', values: '1x20'}
      - {series: 'tenon_findings{job="tenon",instance="n2",kind="tooFewCopies"}', values: '0x20'}
    alert_rule_test: [{alertname: TenonTooFewCopies, eval_time: 20m, exp_alerts: []}]

  - name: TenonMoveBlocked fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="moveBlocked"}', values: '0 1x20'}
    alert_rule_test:
      - alertname: TenonMoveBlocked
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'A move of replicas does not end', runbook_url: 'Runbooks.md#a-move-does-not-end'}
  - name: TenonMoveBlocked is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="moveBlocked"}', values: '1x20'}
      - {series: 'tenon_findings{job="tenon",instance="n2",kind="moveBlocked"}', values: '0x20'}
    alert_rule_test: [{alertname: TenonMoveBlocked, eval_time: 20m, exp_alerts: []}]

  - name: TenonRestoreUnfinished fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="restoring"}', values: '0 1x800'}
    alert_rule_test:
      - alertname: TenonRestoreUnfinished
        eval_time: 722m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'A keyspace has been closed for a restore for 12 hours', runbook_url: 'Runbooks.md#a-restore-is-unfinished'}
  - name: TenonRestoreUnfinished is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="restoring"}', values: '1x20'}
    alert_rule_test: [{alertname: TenonRestoreUnfinished, eval_time: 20m, exp_alerts: []}]

  - name: TenonDataDamaged fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_damage_found_total{job="tenon",instance="n1",where="log"}', values: '0 0 1x3'}
    alert_rule_test:
      - alertname: TenonDataDamaged
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 has found damaged or unequal data', runbook_url: 'Runbooks.md#data-is-damaged'}
  - name: TenonDataDamaged is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_damage_found_total{job="tenon",instance="n1",where="log"}', values: '1x5'}
      - {series: 'tenon_replicas_quarantined{job="tenon",instance="n1"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonDataDamaged, eval_time: 3m, exp_alerts: []}]

  - name: TenonDiskFullWithinHours fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_disk_free_bytes{job="tenon",instance="n1"}', values: '200-1x60'}
    alert_rule_test:
      - alertname: TenonDiskFullWithinHours
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, instance: n1}
            exp_annotations: {summary: 'The disk of n1 will be full within 4 hours', runbook_url: 'Runbooks.md#a-disk-fills-up'}
  - name: TenonDiskFullWithinHours is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_disk_free_bytes{job="tenon",instance="n1"}', values: '1000-1x60'}
    alert_rule_test: [{alertname: TenonDiskFullWithinHours, eval_time: 30m, exp_alerts: []}]

  - name: TenonDiskFullWithinADay fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_disk_free_bytes{job="tenon",instance="n1"}', values: '1000-1x90'}
    alert_rule_test:
      - alertname: TenonDiskFullWithinADay
        eval_time: 90m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'The disk of n1 will be full within 24 hours', runbook_url: 'Runbooks.md#a-disk-fills-up'}
  - name: TenonDiskFullWithinADay is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_disk_free_bytes{job="tenon",instance="n1"}', values: '2000-1x90'}
    alert_rule_test: [{alertname: TenonDiskFullWithinADay, eval_time: 90m, exp_alerts: []}]

  - name: TenonKeyspaceAtRisk fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_keyspace_at_risk{job="tenon",instance="n1",keyspace="accounts"}', values: '1x20'}
    alert_rule_test:
      - alertname: TenonKeyspaceAtRisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, keyspace: accounts}
            exp_annotations: {summary: 'accounts would not survive a loss that its policy names', runbook_url: 'Runbooks.md#a-keyspace-has-no-spare'}
  - name: TenonKeyspaceAtRisk is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_keyspace_at_risk{job="tenon",instance="n1",keyspace="accounts"}', values: '1x20'}
      - {series: 'tenon_keyspace_at_risk{job="tenon",instance="n2",keyspace="accounts"}', values: '0x20'}
    alert_rule_test: [{alertname: TenonKeyspaceAtRisk, eval_time: 20m, exp_alerts: []}]

  - name: TenonSlowPuts fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_request_duration_seconds_bucket{job="tenon",instance="n1",op="put",keyspace="accounts",le="0.125"}', values: '0+90x20'}
      - {series: 'tenon_request_duration_seconds_bucket{job="tenon",instance="n1",op="put",keyspace="accounts",le="0.25"}', values: '0+100x20'}
      - {series: 'tenon_request_duration_seconds_bucket{job="tenon",instance="n1",op="put",keyspace="accounts",le="+Inf"}', values: '0+100x20'}
    alert_rule_test:
      - alertname: TenonSlowPuts
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, keyspace: accounts}
            exp_annotations: {summary: 'The p99 of puts to accounts is over its budget', runbook_url: 'Runbooks.md#requests-are-slow'}
  - name: TenonSlowPuts is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_request_duration_seconds_bucket{job="tenon",instance="n1",op="put",keyspace="accounts",le="0.125"}', values: '0+999x20'}
      - {series: 'tenon_request_duration_seconds_bucket{job="tenon",instance="n1",op="put",keyspace="accounts",le="0.25"}', values: '0+1000x20'}
      - {series: 'tenon_request_duration_seconds_bucket{job="tenon",instance="n1",op="put",keyspace="accounts",le="+Inf"}', values: '0+1000x20'}
    alert_rule_test: [{alertname: TenonSlowPuts, eval_time: 20m, exp_alerts: []}]

  - name: TenonUnknownOutcomes fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_unknown_outcomes_total{job="tenon",instance="n1",keyspace="accounts"}', values: '0+1x10'}
    alert_rule_test:
      - alertname: TenonUnknownOutcomes
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, keyspace: accounts}
            exp_annotations: {summary: 'Writes to accounts keep ending with an unknown outcome', runbook_url: 'Runbooks.md#outcomes-are-unknown'}
  - name: TenonUnknownOutcomes is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_unknown_outcomes_total{job="tenon",instance="n1",keyspace="accounts"}', values: '0 0 50x8'}
    alert_rule_test: [{alertname: TenonUnknownOutcomes, eval_time: 8m, exp_alerts: []}]

  - name: TenonOverloaded fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_refusals_total{job="tenon",instance="n1",reason="overloaded"}', values: '0+9x10'}
    alert_rule_test:
      - alertname: TenonOverloaded
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 refuses requests as overloaded', runbook_url: 'Runbooks.md#requests-are-slow'}
  - name: TenonOverloaded is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_refusals_total{job="tenon",instance="n1",reason="notLeader"}', values: '0+9x10'}
    alert_rule_test: [{alertname: TenonOverloaded, eval_time: 10m, exp_alerts: []}]

  - name: TenonQuotaAlmostFull fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_quota_used_bytes{job="tenon",instance="n1",keyspace="k"}', values: '90x10'}
      - {series: 'tenon_quota_limit_bytes{job="tenon",instance="n1",keyspace="k"}', values: '100x10'}
    alert_rule_test:
      - alertname: TenonQuotaAlmostFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, keyspace: k}
            exp_annotations: {summary: 'k uses over 85 % of its quota', runbook_url: 'Runbooks.md#a-keyspace-is-almost-full'}
  - name: TenonQuotaAlmostFull is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_quota_used_bytes{job="tenon",instance="n1",keyspace="k"}', values: '80x10'}
      - {series: 'tenon_quota_limit_bytes{job="tenon",instance="n1",keyspace="k"}', values: '100x10'}
    alert_rule_test: [{alertname: TenonQuotaAlmostFull, eval_time: 10m, exp_alerts: []}]

  - name: TenonSlowLogSyncs fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_log_sync_duration_seconds_bucket{job="tenon",instance="n1",le="0.03125"}', values: '0+10x20'}
      - {series: 'tenon_log_sync_duration_seconds_bucket{job="tenon",instance="n1",le="0.125"}', values: '0+100x20'}
      - {series: 'tenon_log_sync_duration_seconds_bucket{job="tenon",instance="n1",le="+Inf"}', values: '0+100x20'}
    alert_rule_test:
      - alertname: TenonSlowLogSyncs
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'The log syncs of n1 take over 50 ms', runbook_url: 'Runbooks.md#a-disk-is-slow'}
  - name: TenonSlowLogSyncs is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_log_sync_duration_seconds_bucket{job="tenon",instance="n1",le="0.03125"}', values: '0+95x20'}
      - {series: 'tenon_log_sync_duration_seconds_bucket{job="tenon",instance="n1",le="0.125"}', values: '0+100x20'}
      - {series: 'tenon_log_sync_duration_seconds_bucket{job="tenon",instance="n1",le="+Inf"}', values: '0+100x20'}
    alert_rule_test: [{alertname: TenonSlowLogSyncs, eval_time: 20m, exp_alerts: []}]

  - name: TenonFailurePredicted fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_predicted_failure{job="tenon",instance="n1"}', values: '0 1x5'}
    alert_rule_test:
      - alertname: TenonFailurePredicted
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 is ten times slower than usual, and may fail', runbook_url: 'Runbooks.md#a-disk-is-slow'}
  - name: TenonFailurePredicted is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_predicted_failure{job="tenon",instance="n1"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonFailurePredicted, eval_time: 3m, exp_alerts: []}]

  - name: TenonReplicaLags fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_replication_lag_seconds{job="tenon",instance="n1",peer="n3"}', values: '0+60x10'}
    alert_rule_test:
      - alertname: TenonReplicaLags
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, peer: n3}
            exp_annotations: {summary: 'n3 is more than a minute behind', runbook_url: 'Runbooks.md#a-replica-lags'}
  - name: TenonReplicaLags is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_replication_lag_seconds{job="tenon",instance="n1",peer="n3"}', values: '2x10'}
    alert_rule_test: [{alertname: TenonReplicaLags, eval_time: 10m, exp_alerts: []}]

  - name: TenonLineFull fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_peer_line_full{job="tenon",instance="n1",peer="n3"}', values: '1x6 0 1x4'}
    alert_rule_test:
      - alertname: TenonLineFull
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1, peer: n3}
            exp_annotations: {summary: 'The line from n1 to n3 is full', runbook_url: 'Runbooks.md#a-line-is-full'}
  - name: TenonLineFull is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_peer_line_full{job="tenon",instance="n1",peer="n3"}', values: '0x4 1 1 0x4'}
    alert_rule_test: [{alertname: TenonLineFull, eval_time: 10m, exp_alerts: []}]

  - name: TenonClockOff fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_clock_error_seconds{job="tenon",instance="n1"}', values: '-0.3x5'}
    alert_rule_test:
      - alertname: TenonClockOff
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'The clock of n1 is wrong', runbook_url: 'Runbooks.md#a-clock-is-wrong'}
  - name: TenonClockOff is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_clock_error_seconds{job="tenon",instance="n1"}', values: '-0.1x5'}
      - {series: 'tenon_clock_stopped{job="tenon",instance="n1"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonClockOff, eval_time: 3m, exp_alerts: []}]

  - name: TenonTimeAhead fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_clock_ahead_seconds{job="tenon",instance="n1"}', values: '28800x5'}
    alert_rule_test:
      - alertname: TenonTimeAhead
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'The cluster time is ahead of the clocks', runbook_url: 'Runbooks.md#the-cluster-time-is-ahead'}
  - name: TenonTimeAhead is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_clock_ahead_seconds{job="tenon",instance="n1"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonTimeAhead, eval_time: 3m, exp_alerts: []}]

  - name: TenonFrequentElections fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_elections_total{job="tenon",instance="n1"}', values: '0 1 2 3x5'}
    alert_rule_test:
      - alertname: TenonFrequentElections
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 has begun elections three times in 10 minutes', runbook_url: 'Runbooks.md#leaders-change-often'}
  - name: TenonFrequentElections is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_elections_total{job="tenon",instance="n1"}', values: '0 500x7'}
    alert_rule_test: [{alertname: TenonFrequentElections, eval_time: 6m, exp_alerts: []}]

  - name: TenonMasterKeyFails fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_master_key_failing{job="tenon",instance="n1"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonMasterKeyFails
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 could not start again: keep it running, and restore its master key or rewrap', runbook_url: 'Runbooks.md#a-master-key-fails'}
  - name: TenonMasterKeyFails is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_master_key_failing{job="tenon",instance="n1"}', values: '0 1 0 1 0'}
    alert_rule_test: [{alertname: TenonMasterKeyFails, eval_time: 3m, exp_alerts: []}]

  - name: TenonCertificateExpires fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_certificate_expiry_timestamp_seconds{job="tenon",instance="n1",role="ca"}', values: '2500000x5'}
    alert_rule_test:
      - alertname: TenonCertificateExpires
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1, role: ca}
            exp_annotations: {summary: 'A ca certificate at n1 expires within 30 days', runbook_url: 'Runbooks.md#a-certificate-expires'}
  - name: TenonCertificateExpires is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_certificate_expiry_timestamp_seconds{job="tenon",instance="n1",role="ca"}', values: '2700000x5'}
    alert_rule_test: [{alertname: TenonCertificateExpires, eval_time: 3m, exp_alerts: []}]

  - name: TenonAuditEventsLost fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_audit_events_lost_total{job="tenon",instance="n1"}', values: '0 0 7x3'}
    alert_rule_test:
      - alertname: TenonAuditEventsLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 has lost events of the audit log', runbook_url: 'Runbooks.md#audit-events-are-lost'}
  - name: TenonAuditEventsLost is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_audit_events_lost_total{job="tenon",instance="n1"}', values: '7x5'}
    alert_rule_test: [{alertname: TenonAuditEventsLost, eval_time: 3m, exp_alerts: []}]

  - name: TenonMemoryBudgetExceeded fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_memory_excess_bytes{job="tenon",instance="n1"}', values: '1x8'}
    alert_rule_test:
      - alertname: TenonMemoryBudgetExceeded
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 lacks memory for writes', runbook_url: 'Runbooks.md#memory-is-short'}
  - name: TenonMemoryBudgetExceeded is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_memory_excess_bytes{job="tenon",instance="n1"}', values: '0x4 1x4'}
    alert_rule_test: [{alertname: TenonMemoryBudgetExceeded, eval_time: 7m, exp_alerts: []}]

  - name: TenonNoBackup fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_backups{job="tenon",instance="n1"}', values: '0x80'}
    alert_rule_test:
      - alertname: TenonNoBackup
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'The cluster has no backup', runbook_url: 'Runbooks.md#no-backup-exists'}
  - name: TenonNoBackup is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_backups{job="tenon",instance="n1"}', values: '0x30 1x50'}
    alert_rule_test: [{alertname: TenonNoBackup, eval_time: 70m, exp_alerts: []}]

  - name: TenonReplicasDiffered fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_comparison_tablets{job="tenon",instance="n1",result="differing"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonReplicasDiffered
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'The scheduled comparison has found unequal replicas', runbook_url: 'Runbooks.md#replicas-differ-or-are-not-compared'}
  - name: TenonReplicasDiffered is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_comparison_tablets{job="tenon",instance="n1",result="differing"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonReplicasDiffered, eval_time: 3m, exp_alerts: []}]

  - name: TenonComparisonIncomplete fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_comparison_tablets{job="tenon",instance="n1",result="incomplete"}', values: '1x25'}
    alert_rule_test:
      - alertname: TenonComparisonIncomplete
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'Some replicas could not be compared', runbook_url: 'Runbooks.md#replicas-differ-or-are-not-compared'}
  - name: TenonComparisonIncomplete is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_comparison_tablets{job="tenon",instance="n1",result="incomplete"}', values: '1x9 0x16'}
    alert_rule_test: [{alertname: TenonComparisonIncomplete, eval_time: 20m, exp_alerts: []}]

  - name: TenonComparisonOverdue fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_comparison_due_timestamp_seconds{job="tenon",instance="n1"}', values: '-90000x5'}
    alert_rule_test:
      - alertname: TenonComparisonOverdue
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'The comparison of replicas is a day late', runbook_url: 'Runbooks.md#replicas-differ-or-are-not-compared'}
  - name: TenonComparisonOverdue is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_comparison_due_timestamp_seconds{job="tenon",instance="n1"}', values: '-80000x5'}
    alert_rule_test: [{alertname: TenonComparisonOverdue, eval_time: 3m, exp_alerts: []}]

  - name: TenonBackupOld fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_backup_closed_timestamp_seconds{job="tenon",instance="n1",backup="main"}', values: '1x10'}
      - {series: 'tenon_backup_interval_seconds{job="tenon",instance="n1",backup="main"}', values: '60x10'}
    alert_rule_test:
      - alertname: TenonBackupOld
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, backup: main}
            exp_annotations: {summary: 'The backup main is five intervals old', runbook_url: 'Runbooks.md#a-backup-is-old'}
  - name: TenonBackupOld is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_backup_closed_timestamp_seconds{job="tenon",instance="n1",backup="main"}', values: '1+60x10'}
      - {series: 'tenon_backup_interval_seconds{job="tenon",instance="n1",backup="main"}', values: '60x10'}
    alert_rule_test: [{alertname: TenonBackupOld, eval_time: 8m, exp_alerts: []}]
  - name: TenonBackupOld follows the finding in a pair
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_backup_closed_timestamp_seconds{job="tenon",instance="n1",backup="main"}', values: '1x10'}
      - {series: 'tenon_backup_interval_seconds{job="tenon",instance="n1",backup="main"}', values: '60x10'}
      - {series: 'tenon_pair_role{job="tenon",instance="n1",role="none"}', values: '0x10'}
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="backupLate"}', values: '1x10'}
      - {series: 'tenon_backup_closed_timestamp_seconds{job="tenon-standby",instance="n1",backup="main"}', values: '1x10'}
      - {series: 'tenon_backup_interval_seconds{job="tenon-standby",instance="n1",backup="main"}', values: '60x10'}
      - {series: 'tenon_pair_role{job="tenon-standby",instance="n1",role="none"}', values: '0x10'}
      - {series: 'tenon_findings{job="tenon-standby",instance="n1",kind="backupLate"}', values: '0x10'}
    alert_rule_test:
      - alertname: TenonBackupOld
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon, backup: main}
            exp_annotations: {summary: 'The backup main is five intervals old', runbook_url: 'Runbooks.md#a-backup-is-old'}

  - name: TenonBackupIncomplete fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_backup_closed_timestamp_seconds{job="tenon",instance="n1",backup="main"}', values: '0x800'}
    alert_rule_test:
      - alertname: TenonBackupIncomplete
        eval_time: 13h
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, backup: main}
            exp_annotations: {summary: 'The backup main has no full copy after 12 hours', runbook_url: 'Runbooks.md#a-backup-is-old'}
  - name: TenonBackupIncomplete is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_backup_closed_timestamp_seconds{job="tenon",instance="n1",backup="main"}', values: '0x600 1x200'}
    alert_rule_test: [{alertname: TenonBackupIncomplete, eval_time: 13h, exp_alerts: []}]

  - name: TenonBackupDamaged fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="backupDamaged"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonBackupDamaged
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'A file of a backup is damaged or missing', runbook_url: 'Runbooks.md#a-backup-is-damaged'}
  - name: TenonBackupDamaged is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="backupDamaged"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonBackupDamaged, eval_time: 3m, exp_alerts: []}]

  - name: TenonBackupKeyNotStored fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_backup_key_not_stored{job="tenon",instance="n1"}', values: '1x20'}
    alert_rule_test:
      - alertname: TenonBackupKeyNotStored
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'No stored key opens the newest backups', runbook_url: 'Runbooks.md#no-stored-key-opens-a-backup'}
  - name: TenonBackupKeyNotStored is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_backup_key_not_stored{job="tenon",instance="n1"}', values: '1x10 0x10'}
    alert_rule_test: [{alertname: TenonBackupKeyNotStored, eval_time: 16m, exp_alerts: []}]

  - name: TenonStandbyBehind fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="standbyBehind"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonStandbyBehind
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'The standby is behind: `tenon status` names the cause', runbook_url: 'Runbooks.md#the-standby-is-behind'}
  - name: TenonStandbyBehind is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="standbyBehind"}', values: '1x5'}
      - {series: 'tenon_findings{job="tenon",instance="n2",kind="standbyBehind"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonStandbyBehind, eval_time: 3m, exp_alerts: []}]

  - name: TenonStandbyDiffers fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="standbyDiffers"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonStandbyDiffers
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'The standby differs from the primary', runbook_url: 'Runbooks.md#the-standby-differs'}
  - name: TenonStandbyDiffers is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="standbyDiffers"}', values: '0x2 1 0'}
    alert_rule_test: [{alertname: TenonStandbyDiffers, eval_time: 3m, exp_alerts: []}]

  - name: TenonPromotionUnfinished fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="promotionUnfinished"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonPromotionUnfinished
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'A promotion is unfinished, and no client can write', runbook_url: 'Runbooks.md#a-promotion-is-unfinished'}
  - name: TenonPromotionUnfinished is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="promotionUnfinished"}', values: '0x2 1 0'}
    alert_rule_test: [{alertname: TenonPromotionUnfinished, eval_time: 3m, exp_alerts: []}]

  - name: TenonWindowOpen fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="windowOpen"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonWindowOpen
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'The old primary may still take writes', runbook_url: 'Runbooks.md#the-old-primary-needs-a-fail-back'}
  - name: TenonWindowOpen is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="windowOpen"}', values: '0x2 1 0'}
    alert_rule_test: [{alertname: TenonWindowOpen, eval_time: 3m, exp_alerts: []}]

  - name: TenonClusterDeposed fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="deposed"}', values: '1x5'}
    alert_rule_test:
      - alertname: TenonClusterDeposed
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon}
            exp_annotations: {summary: 'The partner was promoted by force, and this cluster serves no data', runbook_url: 'Runbooks.md#the-old-primary-needs-a-fail-back'}
  - name: TenonClusterDeposed is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_findings{job="tenon",instance="n1",kind="deposed"}', values: '0x2 1 0'}
    alert_rule_test: [{alertname: TenonClusterDeposed, eval_time: 3m, exp_alerts: []}]

  - name: TenonCityDrillOverdue fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_drill_passed_timestamp_seconds{job="tenon",instance="n1",drill="city-loss",level="city"}', values: '-7800000x5'}
    alert_rule_test:
      - alertname: TenonCityDrillOverdue
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'No city drill has passed for 90 days', runbook_url: 'Runbooks.md#a-drill-is-overdue'}
  - name: TenonCityDrillOverdue is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_drill_passed_timestamp_seconds{job="tenon",instance="n1",drill="city-loss",level="city"}', values: '-7800000x5'}
      - {series: 'tenon_drill_passed_timestamp_seconds{job="tenon",instance="n1",drill="home-return",level="city"}', values: '0x5'}
    alert_rule_test: [{alertname: TenonCityDrillOverdue, eval_time: 3m, exp_alerts: []}]

  - name: TenonDrillOverdue fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_drill_passed_timestamp_seconds{job="tenon",drill="custom-dc",level="dc"}', values: '-7800000x5'}
      - {series: 'tenon_drill_passed_timestamp_seconds{job="tenon",drill="custom-node",level="node"}', values: '0x5'}
    alert_rule_test:
      - alertname: TenonDrillOverdue
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon}
            exp_annotations: {summary: 'No drill of the largest loss has passed for 90 days', runbook_url: 'Runbooks.md#a-drill-is-overdue'}
  - name: TenonDrillOverdue is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_drill_passed_timestamp_seconds{job="tenon",drill="custom-dc",level="dc"}', values: '0x5'}
      - {series: 'tenon_drill_passed_timestamp_seconds{job="tenon",drill="custom-node",level="node"}', values: '-7800000x5'}
      - {series: 'tenon_drill_passed_timestamp_seconds{job="cities",drill="custom-city",level="city"}', values: '-7800000x5'}
    alert_rule_test: [{alertname: TenonDrillOverdue, eval_time: 3m, exp_alerts: []}]

  - name: TenonFaultInjectionEnabled fires
    external_labels: {tenon_runbooks: Runbooks.md}
    interval: 1m
    input_series:
      - {series: 'tenon_fault_injection_enabled{job="tenon",instance="n1"}', values: '1x70'}
    alert_rule_test:
      - alertname: TenonFaultInjectionEnabled
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon, instance: n1}
            exp_annotations: {summary: 'n1 accepts injected faults', runbook_url: 'Runbooks.md#fault-injection-is-enabled'}
  - name: TenonFaultInjectionEnabled is quiet
    interval: 1m
    input_series:
      - {series: 'tenon_fault_injection_enabled{job="tenon",instance="n1"}', values: '1x30 0x40'}
    alert_rule_test: [{alertname: TenonFaultInjectionEnabled, eval_time: 70m, exp_alerts: []}]
