# What an operator should be woken or told for. Each alert says what to do; `alerts_test.yml` shows when
# each fires and when it is quiet: `promtool test rules alerts_test.yml`.
groups:
  - name: bitcraps
    rules:
      - alert: BitcrapsNodeDown
        # In a shared job, a node is known by its pod's label or by its earlier metrics.
        expr: >
          up{job="bitcraps"} == 0 or up{app="bitcraps"} == 0
          or (up == 0 and on (job, instance) last_over_time(bitcraps_build_info[1d]))
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          next: "Look at its exit code and the last line of its log."

      - alert: BitcrapsNoBlocks
        expr: time() - bitcraps_final_block_timestamp_seconds > 60
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has had no final block for {{ $value | humanizeDuration }}"
          next: "`bitcraps status` names whom the network misses."

      - alert: BitcrapsWaitsForDisk
        expr: bitcraps_stalled{cause="disk"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is stalled by its slow or hung disk"
          next: "Check the data directory's disk, and what else writes to it. A restart does not help."

      - alert: BitcrapsWaitsForValidators
        expr: bitcraps_stalled{cause="absent_validators"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is stalled because validators do not vote"
          next: "`bitcraps status` names them. Start them, or run `bitcraps doctor` on their machines."

      - alert: BitcrapsInvalidBlock
        expr: >
          bitcraps_stalled{cause="invalid_block"} == 1 or on (job, instance)
          increase(bitcraps_diagnostics_total{kind="block_rejected", reason="invalid"}[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has found a leader's block invalid"
          next: "The log names the leader and the error. Compare the validators' releases, and run `bitcraps bugreport`."

      - alert: BitcrapsStalled
        expr: bitcraps_stalled{cause="other"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is stalled, and no single cause is known"
          next: "`bitcraps status` shows what the node is waiting for, and the recent faults."

      - alert: BitcrapsNoQuorum
        expr: bitcraps_quorum_available == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reaches too few validators for a block"
          next: "`bitcraps status` names those that are away. If other nodes reach them, check this machine's network."

      - alert: BitcrapsValidatorAway
        # Only validators link to all validators. Each is compared with the set that it knows.
        expr: >
          min by (job) (
            (bitcraps_validators - bitcraps_validators_connected)
            and on (job, instance) bitcraps_role{role="validator"}
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Each validator misses at least {{ $value }} of the others"
          next: "`bitcraps status` names it. The network stops if more than a third are away."

      - alert: BitcrapsValidatorSilent
        expr: bitcraps_votes == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The validator {{ $labels.instance }} does not vote"
          next: "`bitcraps status` says why. Never start a copy of its data directory."

      - alert: BitcrapsNoDice
        expr: bitcraps_dice_available == 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} knows no dice key, so nobody can throw"
          next: "`bitcraps status` says how far the making of the key is."

      - alert: BitcrapsViewsFail
        expr: >
          increase(bitcraps_consensus_failures_total[10m])
          > 0.4 * increase(bitcraps_views_entered_total[10m]) > 10
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Most attempts at a block fail at {{ $labels.instance }}"
          next: "`bitcraps status` and the log name the leaders and the reasons: validators are slow or away."

      - alert: BitcrapsEquivocation
        expr: increase(bitcraps_equivocations_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has proof that a validator contradicted itself"
          next: "The log names it. Its key may run twice, from a copy of a data directory: stop one."

      - alert: BitcrapsSupplyWrong
        expr: bitcraps_supply_conserved == 0
        labels: { severity: critical }
        annotations:
          summary: "Accounts and tables at {{ $labels.instance }} do not hold exactly all chips"
          next: "Stop the node, keep its data directory, and report this as a fault of the program."

      - alert: BitcrapsClockWrong
        expr: abs(bitcraps_clock_offset_seconds) > 10 unless bitcraps_block_time_ahead_seconds > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off"
          next: "Switch on time synchronisation there: `timedatectl set-ntp true`."

      - alert: BitcrapsBlockTimeAhead
        expr: bitcraps_block_time_ahead_seconds > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Block time is {{ $value | humanizeDuration }} ahead at {{ $labels.instance }}, because a clock once was"
          next: "If the validators' clocks are right now, leave them: block time runs 10 % slower until they agree."

      - alert: BitcrapsPartFails
        expr: bitcraps_service_health{service_name!~"node|blocks"} == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service_name }} does not work at {{ $labels.instance }}"
          next: "`bitcraps status` gives the reason and what to do."

      - alert: BitcrapsBackupStale
        expr: time() - bitcraps_backup_timestamp_seconds > 2 * 60 * 60
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The newest backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          next: "`bitcraps status` says why backups fail. Once that is fixed, `bitcraps backup create` makes one."

      - alert: BitcrapsBackupUnverified
        expr: >
          time() - bitcraps_backup_verified_timestamp_seconds > 35 * 24 * 60 * 60
          or bitcraps_backup_timestamp_seconds unless bitcraps_backup_verified_timestamp_seconds
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "Nobody has verified a backup of {{ $labels.instance }} for a month"
          next: "`bitcraps backup verify` replays the newest one."

      - alert: BitcrapsDiskFull
        expr: bitcraps_disk_free_bytes < 2e9
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} has room for {{ $value | humanize1024 }}B only"
          next: "Make room, or keep fewer blocks with `history = \"full\"`. A node with a full disk stops."

      - alert: BitcrapsDiskSlow
        expr: histogram_quantile(0.95, rate(bitcraps_journal_sync_seconds_bucket[10m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to store a vote"
          next: "Every block waits for it: use a faster disk, or move what else writes there."

      - alert: BitcrapsAttacked
        expr: sum by (job, instance) (increase(bitcraps_faults_total[10m])) > 100
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Peers broke the protocol {{ $value | humanize }} times within ten minutes at {{ $labels.instance }}"
          next: "`bitcraps status` lists points and bans; `deny` in the settings keeps an address out."
