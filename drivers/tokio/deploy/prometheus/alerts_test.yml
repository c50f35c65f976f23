# When each alert fires, and that none does while all is well: `promtool test rules alerts_test.yml`.
# Time begins at 0, and a sample comes every minute.
rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - name: nothing fires while all is well
    interval: 1m
    input_series:
      - { series: 'up{job="bitcraps", instance="a"}', values: "1x3000" }
      - { series: 'bitcraps_final_block_timestamp_seconds{job="bitcraps", instance="a"}', values: "0+60x3000" }
      - { series: 'bitcraps_quorum_available{job="bitcraps", instance="a"}', values: "1x3000" }
      - { series: 'bitcraps_validators{job="bitcraps", instance="a"}', values: "4x3000" }
      - { series: 'bitcraps_validators_connected{job="bitcraps", instance="a"}', values: "3x3000" }
      - { series: 'bitcraps_validators_connected{job="bitcraps", instance="b"}', values: "4x3000" }
      - { series: 'bitcraps_validators{job="bitcraps", instance="b"}', values: "4x3000" }
      - { series: 'bitcraps_role{job="bitcraps", instance="a", role="validator"}', values: "1x3000" }
      - { series: 'bitcraps_role{job="bitcraps", instance="b", role="validator"}', values: "1x3000" }
      - { series: 'bitcraps_votes{job="bitcraps", instance="a"}', values: "1x3000" }
      - { series: 'bitcraps_dice_available{job="bitcraps", instance="a"}', values: "1x3000" }
      - { series: 'bitcraps_view{job="bitcraps", instance="a"}', values: "0+60x3000" }
      - { series: 'bitcraps_consensus_failures_total{job="bitcraps", instance="a"}', values: "0+15x3000" }
      - { series: 'bitcraps_views_entered_total{job="bitcraps", instance="a"}', values: "0+60x3000" }
      - { series: 'bitcraps_stalled{job="bitcraps", instance="a", cause="disk"}', values: "0 0 0 1 0x3000" }
      - { series: 'bitcraps_diagnostics_total{job="bitcraps", instance="a", kind="block_rejected", reason="invalid"}', values: "0x3000" }
      - { series: 'bitcraps_diagnostics_total{job="bitcraps", instance="a", kind="view_failed", reason="leader_absent"}', values: "0+15x3000" }
      - { series: 'bitcraps_block_time_ahead_seconds{job="bitcraps", instance="a"}', values: "0x3000" }
      - { series: 'bitcraps_equivocations_total{job="bitcraps", instance="a"}', values: "0x3000" }
      - { series: 'bitcraps_supply_conserved{job="bitcraps", instance="a"}', values: "1x3000" }
      - { series: 'bitcraps_clock_offset_seconds{job="bitcraps", instance="a"}', values: "0.2 900 300 0.3x3000" }
      - { series: 'bitcraps_service_health{job="bitcraps", instance="a", service_name="api"}', values: "1x3000" }
      - { series: 'bitcraps_backup_timestamp_seconds{job="bitcraps", instance="a"}', values: "0+60x3000" }
      - { series: 'bitcraps_backup_verified_timestamp_seconds{job="bitcraps", instance="a"}', values: "0x3000" }
      - { series: 'bitcraps_disk_free_bytes{job="bitcraps", instance="a"}', values: "5000000000x3000" }
      - { series: 'bitcraps_journal_sync_seconds_bucket{job="bitcraps", instance="a", le="0.05"}', values: "0+60x3000" }
      - { series: 'bitcraps_journal_sync_seconds_bucket{job="bitcraps", instance="a", le="+Inf"}', values: "0+60x3000" }
      - { series: 'bitcraps_faults_total{job="bitcraps", instance="a", fault="malformed"}', values: "0+1x3000" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3m }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 30m }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 49h }

  - name: a node is killed
    interval: 1m
    input_series:
      - { series: 'up{job="bitcraps", instance="a"}', values: "1x5 0x10" }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 7m }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="BitcrapsNodeDown"}', value: 1 }]

  - name: in a shared job, only nodes count as down
    interval: 1m
    input_series:
      - { series: 'up{job="pods", instance="a"}', values: "1x5 0x20" }
      - { series: 'bitcraps_build_info{job="pods", instance="a", version="1"}', values: "1x5 stale" }
      - { series: 'up{job="pods", instance="b", app="bitcraps"}', values: "0x25" }
      - { series: 'up{job="pods", instance="c", app="other"}', values: "0x25" }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="BitcrapsNodeDown", instance="a"}', value: 1 }
          - { labels: '{alertname="BitcrapsNodeDown", instance="b"}', value: 1 }

  - name: no validator is away for a light node, or for a node that knows an older set
    interval: 1m
    input_series:
      - { series: 'bitcraps_role{job="one", instance="a", role="light"}', values: "1x20" }
      - { series: 'bitcraps_validators{job="one", instance="a"}', values: "4x20" }
      - { series: 'bitcraps_validators_connected{job="one", instance="a"}', values: "1x20" }
      - { series: 'bitcraps_role{job="two", instance="b", role="validator"}', values: "1x20" }
      - { series: 'bitcraps_validators{job="two", instance="b"}', values: "4x20" }
      - { series: 'bitcraps_validators_connected{job="two", instance="b"}', values: "4x20" }
      - { series: 'bitcraps_role{job="two", instance="c", role="validator"}', values: "1x20" }
      - { series: 'bitcraps_validators{job="two", instance="c"}', values: "7x20" }
      - { series: 'bitcraps_validators_connected{job="two", instance="c"}', values: "1x20" }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 15m }

  - name: no block becomes final
    interval: 1m
    input_series:
      - { series: 'bitcraps_final_block_timestamp_seconds{instance="a"}', values: "0+60x5 300x10" }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="BitcrapsNoBlocks"}', value: 1 }]

  - name: a partition leaves too few validators
    interval: 1m
    input_series:
      - { series: 'bitcraps_quorum_available{instance="a"}', values: "1x5 0x10" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="BitcrapsNoQuorum"}', value: 1 }]

  - name: a validator is killed
    interval: 1m
    input_series:
      - { series: 'bitcraps_validators{instance="a"}', values: "4x20" }
      - { series: 'bitcraps_validators_connected{instance="a"}', values: "4x5 3x15" }
      - { series: 'bitcraps_role{instance="a", role="validator"}', values: "1x20" }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="BitcrapsValidatorAway"}', value: 1 }]

  - name: a validator abstains
    interval: 1m
    input_series:
      - { series: 'bitcraps_votes{instance="a"}', values: "1x5 0x15" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="BitcrapsValidatorSilent"}', value: 1 }]

  - name: there is no dice key
    interval: 1m
    input_series:
      - { series: 'bitcraps_dice_available{instance="a"}', values: "0x20" }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="BitcrapsNoDice"}', value: 1 }]

  - name: each stall has the alert of its cause
    interval: 1m
    input_series:
      - { series: 'bitcraps_stalled{instance="a", cause="disk"}', values: "0x5 1x15" }
      - { series: 'bitcraps_stalled{instance="b", cause="absent_validators"}', values: "0x5 1x15" }
      - { series: 'bitcraps_stalled{instance="c", cause="invalid_block"}', values: "0x5 1x15" }
      - { series: 'bitcraps_stalled{instance="d", cause="other"}', values: "0x5 1x15" }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="BitcrapsWaitsForDisk", instance="a"}', value: 1 }
          - { labels: '{alertname="BitcrapsWaitsForValidators", instance="b"}', value: 1 }
          - { labels: '{alertname="BitcrapsInvalidBlock", instance="c"}', value: 1 }
          - { labels: '{alertname="BitcrapsStalled", instance="d"}', value: 1 }

  - name: one block is invalid, and play goes on
    interval: 1m
    input_series:
      - { series: 'bitcraps_diagnostics_total{instance="a", kind="block_rejected", reason="invalid"}', values: "0x5 1x15" }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="BitcrapsInvalidBlock", instance="a"}', value: 1 }

  - name: most views fail, and the view jumps
    interval: 1m
    input_series:
      - { series: 'bitcraps_view{instance="a"}', values: "0+60x24 1125899906842624+60x15" }
      - { series: 'bitcraps_views_entered_total{instance="a"}', values: "0+60x40" }
      - { series: 'bitcraps_consensus_failures_total{instance="a"}', values: "0+40x40" }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="BitcrapsViewsFail", instance="a"}', value: 1 }

  - name: a validator contradicts itself
    interval: 1m
    input_series:
      - { series: 'bitcraps_equivocations_total{instance="a"}', values: "0x5 1x90" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="BitcrapsEquivocation"}', value: 1 }]
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 80m }

  - name: chips are made or lost
    interval: 1m
    input_series:
      - { series: 'bitcraps_supply_conserved{instance="a"}', values: "1x5 0x5" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples: [{ labels: '{alertname="BitcrapsSupplyWrong"}', value: 1 }]

  - name: a clock is wrong, in either direction
    interval: 1m
    input_series:
      - { series: 'bitcraps_clock_offset_seconds{instance="a"}', values: "30x20" }
      - { series: 'bitcraps_clock_offset_seconds{instance="b"}', values: "-30x20" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="BitcrapsClockWrong"}', value: 2 }]

  - name: block time that is ahead is not blamed on a right clock
    interval: 1m
    input_series:
      - { series: 'bitcraps_clock_offset_seconds{instance="a"}', values: "-3600+6x20" }
      - { series: 'bitcraps_block_time_ahead_seconds{instance="a"}', values: "0 3594-6x19" }
      - { series: 'bitcraps_clock_offset_seconds{instance="b"}', values: "-3600x20" }
      - { series: 'bitcraps_block_time_ahead_seconds{instance="b"}', values: "0x20" }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="BitcrapsBlockTimeAhead", instance="a"}', value: 1 }
          - { labels: '{alertname="BitcrapsClockWrong", instance="b"}', value: 1 }

  - name: a part of a node fails
    interval: 1m
    input_series:
      - { series: 'bitcraps_service_health{instance="a", service_name="backup"}', values: "1x5 0x15" }
      - { series: 'bitcraps_service_health{instance="a", service_name="blocks"}', values: "0x20" }
    promql_expr_test:
      - expr: 'count by (alertname, service_name) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="BitcrapsPartFails", service_name="backup"}', value: 1 }

  - name: backups stop
    interval: 1m
    input_series:
      - { series: 'bitcraps_backup_timestamp_seconds{instance="a"}', values: "0x200" }
      - { series: 'bitcraps_backup_verified_timestamp_seconds{instance="a"}', values: "0x200" }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 110m }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 140m
        exp_samples: [{ labels: '{alertname="BitcrapsBackupStale"}', value: 1 }]

  - name: a backup was never verified, another one 36 days ago, a third yesterday
    interval: 1m
    input_series:
      - { series: 'bitcraps_backup_timestamp_seconds{instance="a"}', values: "0+60x1600" }
      - { series: 'bitcraps_backup_timestamp_seconds{instance="b"}', values: "0+60x1600" }
      - { series: 'bitcraps_backup_verified_timestamp_seconds{instance="b"}', values: "-3110400x1600" }
      - { series: 'bitcraps_backup_timestamp_seconds{instance="c"}', values: "0+60x1600" }
      - { series: 'bitcraps_backup_verified_timestamp_seconds{instance="c"}', values: "-86400x1600" }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 23h }
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 25h
        exp_samples:
          - { labels: '{alertname="BitcrapsBackupUnverified", instance="a"}', value: 1 }
          - { labels: '{alertname="BitcrapsBackupUnverified", instance="b"}', value: 1 }

  - name: a disk fills up
    interval: 1m
    input_series:
      - { series: 'bitcraps_disk_free_bytes{instance="a"}', values: "3000000000-200000000x14" }
    promql_expr_test:
      - { expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 13m
        exp_samples: [{ labels: '{alertname="BitcrapsDiskFull"}', value: 1 }]

  - name: a disk is slow
    interval: 1m
    input_series:
      - { series: 'bitcraps_journal_sync_seconds_bucket{instance="a", le="0.1"}', values: "0+10x40" }
      - { series: 'bitcraps_journal_sync_seconds_bucket{instance="a", le="0.5"}', values: "0+60x40" }
      - { series: 'bitcraps_journal_sync_seconds_bucket{instance="a", le="+Inf"}', values: "0+60x40" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="BitcrapsDiskSlow"}', value: 1 }]

  - name: somebody sends rubbish
    interval: 1m
    input_series:
      - { series: 'bitcraps_faults_total{instance="a", fault="malformed"}', values: "0+20x40" }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="BitcrapsAttacked"}', value: 1 }]
