# promtool test rules ops/alerts/tests.yml
rule_files: [rules.yml]
evaluation_interval: 10s

tests:
  - name: no node can commit on shard 1, and one node can commit on shard 2
    interval: 10s
    input_series:
      - series: fen_group_can_commit{node="1",group="1"}
        values: 1 1 0x10
      - series: fen_group_can_commit{node="2",group="1"}
        values: 1 1 0x10
      - series: fen_group_can_commit{node="1",group="2"}
        values: 0x12
      - series: fen_group_can_commit{node="2",group="2"}
        values: 1x12
    alert_rule_test:
      - eval_time: 10s
        alertname: FenCannotCommit
      - eval_time: 1m
        alertname: FenCannotCommit
        exp_alerts:
          - exp_labels: { severity: page, group: "1" }
            exp_annotations:
              summary: "shard 1 cannot commit: its customers cannot pay"
              runbook: ops/runbooks/FenCannotCommit.md

  - name: the cluster directory cannot commit, but payments continue
    interval: 10s
    input_series:
      - series: fen_group_can_commit{node="1",group="0"}
        values: 0x12
    alert_rule_test:
      - eval_time: 1m
        alertname: FenCannotCommit
        exp_alerts:
          - exp_labels: { severity: page, group: "0" }
            exp_annotations:
              summary: "the cluster directory cannot commit: payments continue, but the cluster cannot be reconfigured"
              runbook: ops/runbooks/FenCannotCommit.md

  - name: the leader of shard 1 is not scraped, and shard 2 has no leader
    interval: 10s
    input_series:
      - series: fen_group_is_leader{node="1",group="1"}
        values: 0x12
      - series: fen_group_is_leader{node="1",group="2"}
        values: 0x12
      - series: fen_group_can_commit{node="1",group="1"}
        values: 1x12
      - series: fen_group_can_commit{node="1",group="2"}
        values: 0x12
    alert_rule_test:
      - eval_time: 1m
        alertname: FenNoLeader
        exp_alerts:
          - exp_labels: { severity: page, group: "2" }
            exp_annotations:
              summary: "shard 2 has no leader: its customers cannot pay"
              runbook: ops/runbooks/FenNoLeader.md

  - name: shard 1 is ahead of every clock, and shard 2 is ahead of only a slow clock
    interval: 10s
    input_series:
      - series: fen_shard_time_ahead_seconds{node="1",group="1"}
        values: 60x12
      - series: fen_shard_time_ahead_seconds{node="2",group="1"}
        values: 62x12
      - series: fen_shard_time_ahead_seconds{node="1",group="2"}
        values: 0.001x12
      - series: fen_shard_time_ahead_seconds{node="2",group="2"}
        values: 30x12
    alert_rule_test:
      - eval_time: 2m
        alertname: FenTimeAhead
        exp_alerts:
          - exp_labels: { severity: ticket, group: "1" }
            exp_annotations:
              summary: "shard 1: payment timestamps are 60 s ahead of the clock"
              runbook: ops/runbooks/FenTimeAhead.md

  - name: a command is skipped
    interval: 15s
    input_series:
      - series: fen_commands_skipped{node="1",group="2"}
        values: 0x4 1x20
    alert_rule_test:
      - eval_time: 1m
        alertname: FenCommandSkipped
      - eval_time: 2m
        alertname: FenCommandSkipped
        exp_alerts:
          - exp_labels: { severity: ticket, group: "2" }
            exp_annotations:
              summary: "group 2: a command failed an assertion and was skipped; the caller received an error"
              runbook: ops/runbooks/FenCommandSkipped.md

  - name: a certificate is about to expire
    interval: 1m
    input_series:
      - series: fen_certificate_expiry_days{node="1"}
        values: 21 20 20
      - series: fen_certificate_expiry_days{node="2"}
        values: 300x3
    alert_rule_test:
      - eval_time: 0m
        alertname: FenCertificateExpiring
      - eval_time: 1m
        alertname: FenCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: ticket, node: "1" }
            exp_annotations:
              summary: "node 1: its certificate expires in 20 days"
              runbook: ops/runbooks/FenCertificateExpiring.md

  - name: two peers reject a node that runs on an outdated copy of its disk
    interval: 10s
    input_series:
      - series: fen_peer_rejected{node="2",peer="1"}
        values: _ 1x8
      - series: fen_peer_rejected{node="3",peer="1"}
        values: _ 1x8
    alert_rule_test:
      - eval_time: 20s
        alertname: FenPeerRejected
      - eval_time: 1m
        alertname: FenPeerRejected
        exp_alerts:
          - exp_labels: { severity: page, peer: "1" }
            exp_annotations:
              summary: "node 1 is rejected by its peers: check whether its disk was restored"
              runbook: ops/runbooks/FenPeerRejected.md

  - name: shard 1 has two of three voters, and the cluster directory has all three
    interval: 10s
    input_series:
      - series: fen_group_spare_voters{node="1",group="0"}
        values: 1x20
      - series: fen_group_spare_voters{node="2",group="1"}
        values: 0x20
    alert_rule_test:
      - eval_time: 1m
        alertname: FenQuorumAtRisk
      - eval_time: 3m
        alertname: FenQuorumAtRisk
        exp_alerts:
          - exp_labels: { severity: ticket, group: "1" }
            exp_annotations:
              summary: "shard 1 will lose its quorum if one more node fails"
              runbook: ops/runbooks/FenQuorumAtRisk.md

  - name: shard 1 is reduced to one replica, and shard 2 gets a new node in time
    interval: 1m
    input_series:
      - series: fen_shard_missing_replicas{node="1",group="1"}
        values: 2x12
      - series: fen_shard_missing_replicas{node="1",group="2"}
        values: 1x6 stale
    alert_rule_test:
      - eval_time: 5m
        alertname: FenUnderReplicated
      - eval_time: 11m
        alertname: FenUnderReplicated
        exp_alerts:
          - exp_labels: { severity: ticket, group: "1" }
            exp_annotations:
              summary: "shard 1 lacks 2 of its replicas and tolerates fewer node failures"
              runbook: ops/runbooks/FenUnderReplicated.md

  - name: a replica has stopped itself
    interval: 10s
    input_series:
      - series: fen_replica_stopped{node="3",group="1"}
        values: _ 1x8
    alert_rule_test:
      - eval_time: 1m
        alertname: FenReplicaStopped
        exp_alerts:
          - exp_labels: { severity: page, node: "3", group: "1" }
            exp_annotations:
              summary: "node 3: its replica of group 1 has stopped itself"
              runbook: ops/runbooks/FenReplicaStopped.md

  - name: an endpoint is down and events are later dead-lettered; the waiting relay reports neither
    interval: 1m
    input_series:
      - series: fen_relay_lag_seconds{target="shop"}
        values: 1 61 121 181 241 301 361 421
      - series: fen_relay_lag_seconds{target="kafka"}
        values: 1x7
      - series: fen_relay_dead_letter_events{target="shop"}
        values: 0x6 8
    alert_rule_test:
      - eval_time: 5m
        alertname: FenRelayBehind
      - eval_time: 5m
        alertname: FenRelayDeadLetters
      - eval_time: 7m
        alertname: FenRelayBehind
        exp_alerts:
          - exp_labels: { severity: ticket, target: shop }
            exp_annotations:
              summary: "shop is 421 s behind on event delivery"
              runbook: ops/runbooks/FenRelayBehind.md
      - eval_time: 7m
        alertname: FenRelayDeadLetters
        exp_alerts:
          - exp_labels: { severity: ticket, target: shop }
            exp_annotations:
              summary: "shop did not accept 8 events; they are dead-lettered until replayed"
              runbook: ops/runbooks/FenRelayDeadLetters.md

  - name: a short doubt ends by itself, and a later one lasts
    interval: 1m
    input_series:
      - series: fen_interbank_oldest_in_doubt_seconds{instance="sepa"}
        values: 0 40 0 50 110 170
    alert_rule_test:
      - eval_time: 3m
        alertname: FenPaymentInDoubt
      - eval_time: 5m
        alertname: FenPaymentInDoubt
        exp_alerts:
          - exp_labels: { severity: page, instance: sepa }
            exp_annotations:
              summary: "sepa: a payment sent 170 s ago has no result from the clearing house"
              runbook: ops/runbooks/FenPaymentInDoubt.md

  - name: a payment stalls briefly, and later two stay stalled
    interval: 1m
    input_series:
      - series: fen_interbank_stalled{instance="sepa"}
        values: 0 1 0 2 2 2
    alert_rule_test:
      - eval_time: 3m
        alertname: FenPaymentStalled
      - eval_time: 5m
        alertname: FenPaymentStalled
        exp_alerts:
          - exp_labels: { severity: page, instance: sepa }
            exp_annotations:
              summary: "sepa: the ledger rejects 2 payments on the bank's own accounts"
              runbook: ops/runbooks/FenPaymentStalled.md

  - name: a standby has stopped following
    interval: 30s
    input_series:
      - series: fen_standby_behind_seconds{node="1",site="north"}
        values: 3 3 40 70 100 130 160
      - series: fen_standby_behind_seconds{node="2",site="north"}
        values: 3 3 40 70 100 130 160
    alert_rule_test:
      - eval_time: 2m
        alertname: FenStandbyBehind
      - eval_time: 3m
        alertname: FenStandbyBehind
        exp_alerts:
          - exp_labels: { severity: ticket, site: north }
            exp_annotations:
              summary: "standby north is 160 s behind; losing the primary site would lose that much data"
              runbook: ops/runbooks/FenStandbyBehind.md

  - name: one disk hangs, one is slow and then hangs, and one has a single slow write
    interval: 1m
    input_series:
      - series: fen_log_write_pending_seconds{instance="hung",node="1"}
        values: 0 30+60x14
      - series: fen_log_write_pending_seconds{instance="slow",node="2"}
        values: 0x6 30+60x8
      - series: fen_log_write_seconds_bucket{instance="slow",le="0.1"}
        values: 0x15
      - series: fen_log_write_seconds_bucket{instance="slow",le="+Inf"}
        values: 0+100x6 600x8
      - series: fen_log_write_pending_seconds{instance="healthy",node="3"}
        values: 0 2 0x13
    alert_rule_test:
      - eval_time: 5m
        alertname: FenLogWritesSlow
      - eval_time: 6m30s
        alertname: FenLogWritesSlow
        exp_alerts: &slow_disks
          - exp_labels: { severity: ticket, instance: hung }
            exp_annotations:
              summary: "hung: p99 log write latency is above 50 ms, or a write hangs"
              runbook: ops/runbooks/FenLogWritesSlow.md
          - exp_labels: { severity: ticket, instance: slow }
            exp_annotations:
              summary: "slow: p99 log write latency is above 50 ms, or a write hangs"
              runbook: ops/runbooks/FenLogWritesSlow.md
      # The histogram no longer has recent writes.
      - eval_time: 13m
        alertname: FenLogWritesSlow
        exp_alerts: *slow_disks

  - name: one replica's view of the archive stalls, then every replica's, and after a backup one node finds it damaged
    interval: 10s
    input_series:
      - series: fen_restorable_timestamp_seconds{node="1",part="log-1"}
        values: 1x120
      - series: fen_restorable_timestamp_seconds{node="2",part="log-1"}
        values: 0+10x30 300x29 610+10x59
      - series: fen_restorable_timestamp_seconds{node="1",part="backup"}
        values: 1x120
      - series: fen_restorable_timestamp_seconds{node="2",part="backup"}
        values: 1x90 0x29
    alert_rule_test:
      - eval_time: 6m
        alertname: FenNotRestorable
      - eval_time: 9m
        alertname: FenNotRestorable
        exp_alerts: &not_restorable
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "the last two minutes cannot be restored from the log archive, or there is no intact backup from the last two days"
              runbook: ops/runbooks/FenNotRestorable.md
      - eval_time: 14m
        alertname: FenNotRestorable
      - eval_time: 17m
        alertname: FenNotRestorable
        exp_alerts: *not_restorable

  - name: a node finds a corrupt segment
    interval: 10s
    input_series:
      - series: fen_damage_total{instance="a",what="segment",mended="found"}
        values: 0x12 1x12
    alert_rule_test:
      - eval_time: 1m
        alertname: FenDataCorrupt
      - eval_time: 3m
        alertname: FenDataCorrupt
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a has found corrupt data on its disk"
              runbook: ops/runbooks/FenDataCorrupt.md
