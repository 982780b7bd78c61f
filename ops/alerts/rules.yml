# Prometheus alert rules. Each alert has a runbook of the same name in ops/runbooks.
groups:
  - name: fen
    rules:
      - alert: FenNodeDown
        expr: up{job="fen"} == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          runbook: ops/runbooks/FenNodeDown.md
      - alert: FenCannotCommit
        expr: max by (group) (fen_group_can_commit) == 0
        for: 10s
        labels: { severity: page }
        annotations:
          summary: '{{ if eq $labels.group "0" }}the cluster directory cannot commit: payments continue, but the cluster cannot be reconfigured{{ else }}shard {{ $labels.group }} cannot commit: its customers cannot pay{{ end }}'
          runbook: ops/runbooks/FenCannotCommit.md
      - alert: FenCommandSkipped
        expr: max by (group) (increase(fen_commands_skipped[1d])) > 0
        labels: { severity: ticket }
        annotations:
          summary: "group {{ $labels.group }}: a command failed an assertion and was skipped; the caller received an error"
          runbook: ops/runbooks/FenCommandSkipped.md
      - alert: FenPeerRejected
        expr: max by (peer) (fen_peer_rejected) == 1
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "node {{ $labels.peer }} is rejected by its peers: check whether its disk was restored"
          runbook: ops/runbooks/FenPeerRejected.md
      - alert: FenReplicaStopped
        expr: max by (node, group) (fen_replica_stopped) == 1
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "node {{ $labels.node }}: its replica of group {{ $labels.group }} has stopped itself"
          runbook: ops/runbooks/FenReplicaStopped.md
      - alert: FenNoLeader
        # Prometheus may not be scraping the leader, but a group that can commit must have one.
        expr: max by (group) (fen_group_is_leader) == 0 unless max by (group) (fen_group_can_commit) == 1
        for: 10s
        labels: { severity: page }
        annotations:
          summary: '{{ if eq $labels.group "0" }}the cluster directory has no leader: payments continue, but the cluster cannot be reconfigured{{ else }}shard {{ $labels.group }} has no leader: its customers cannot pay{{ end }}'
          runbook: ops/runbooks/FenNoLeader.md
      - alert: FenQuorumAtRisk
        expr: min by (group) (fen_group_spare_voters) == 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: '{{ if eq $labels.group "0" }}the cluster directory{{ else }}shard {{ $labels.group }}{{ end }} will lose its quorum if one more node fails'
          runbook: ops/runbooks/FenQuorumAtRisk.md
      - alert: FenUnderReplicated
        expr: max by (group) (fen_shard_missing_replicas) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "shard {{ $labels.group }} lacks {{ $value }} of its replicas and tolerates fewer node failures"
          runbook: ops/runbooks/FenUnderReplicated.md
      - alert: FenReplicaLagging
        expr: fen_replica_lag_entries > 10000
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "node {{ $labels.member }} is {{ $value }} log entries behind in group {{ $labels.group }}"
          runbook: ops/runbooks/FenReplicaLagging.md
      - alert: FenFrequentElections
        expr: increase(fen_group_term[10m]) > 5
        labels: { severity: ticket }
        annotations:
          summary: "group {{ $labels.group }} held {{ $value }} elections in ten minutes"
          runbook: ops/runbooks/FenFrequentElections.md
      - alert: FenLogWritesSlow
        expr: histogram_quantile(0.99, rate(fen_log_write_seconds_bucket[5m])) > 0.05 or max without (node) (fen_log_write_pending_seconds) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: p99 log write latency is above 50 ms, or a write hangs"
          runbook: ops/runbooks/FenLogWritesSlow.md
      - alert: FenOverloaded
        expr: sum by (instance) (rate(fen_calls_total{outcome="busy"}[5m])) > 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is overloaded and is rejecting client calls"
          runbook: ops/runbooks/FenOverloaded.md
      - alert: FenConnectionsRejected
        expr: increase(fen_connections_rejected_total{reason=~"stranger|refused|garbled|too_large"}[10m]) > 10
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} rejected {{ $value }} connections ({{ $labels.reason }})"
          runbook: ops/runbooks/FenConnectionsRejected.md
      - alert: FenDiskFilling
        # Ignore the trend of the past hours once enough space has been freed.
        expr: fen_disk_free_bytes / fen_disk_size_bytes < 0.1 or fen_disk_free_bytes / fen_disk_size_bytes < 0.5 and predict_linear(fen_disk_free_bytes[6h], 86400) < 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }}: the data disk will soon be full"
          runbook: ops/runbooks/FenDiskFilling.md
      - alert: FenClockSkew
        expr: abs(fen_clock_ahead_seconds) > 0.25
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "node {{ $labels.node }}: its clock differs from most other nodes by {{ $value }} s"
          runbook: ops/runbooks/FenClockSkew.md
      - alert: FenTimeAhead
        expr: min by (group) (fen_shard_time_ahead_seconds > 0) > 1
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "shard {{ $labels.group }}: payment timestamps are {{ $value }} s ahead of the clock"
          runbook: ops/runbooks/FenTimeAhead.md
      - alert: FenCertificateExpiring
        expr: fen_certificate_expiry_days < 21
        labels: { severity: ticket }
        annotations:
          summary: "node {{ $labels.node }}: its certificate expires in {{ $value }} days"
          runbook: ops/runbooks/FenCertificateExpiring.md
      - alert: FenNotRestorable
        # One replica's proof suffices for a log, and one node's finding condemns the backup.
        expr: time() - min(max by (part) (fen_restorable_timestamp_seconds{part!="backup"})) > 120 or min(fen_restorable_timestamp_seconds{part="backup"}) == 0 or time() - max(fen_restorable_timestamp_seconds{part="backup"}) > 172800 or sum(absent(fen_restorable_timestamp_seconds{part="backup"}))
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "the last two minutes cannot be restored from the log archive, or there is no intact backup from the last two days"
          runbook: ops/runbooks/FenNotRestorable.md
      - alert: FenDataCorrupt
        expr: sum by (instance) (increase(fen_damage_total{mended="found"}[1d])) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has found corrupt data on its disk"
          runbook: ops/runbooks/FenDataCorrupt.md
      - alert: FenStandbyBehind
        expr: min by (site) (fen_standby_behind_seconds) > 60
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "standby {{ $labels.site }} is {{ $value }} s behind; losing the primary site would lose that much data"
          runbook: ops/runbooks/FenStandbyBehind.md
      - alert: FenPaymentInDoubt
        expr: fen_interbank_oldest_in_doubt_seconds > 30
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }}: a payment sent {{ $value }} s ago has no result from the clearing house"
          runbook: ops/runbooks/FenPaymentInDoubt.md
      - alert: FenPaymentStalled
        expr: fen_interbank_stalled > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }}: the ledger rejects {{ $value }} payments on the bank's own accounts"
          runbook: ops/runbooks/FenPaymentStalled.md
      - alert: FenRelayBehind
        expr: max by (target) (fen_relay_lag_seconds) > 300
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.target }} is {{ $value }} s behind on event delivery"
          runbook: ops/runbooks/FenRelayBehind.md
      - alert: FenRelayDeadLetters
        expr: max by (target) (fen_relay_dead_letter_events) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.target }} did not accept {{ $value }} events; they are dead-lettered until replayed"
          runbook: ops/runbooks/FenRelayDeadLetters.md
