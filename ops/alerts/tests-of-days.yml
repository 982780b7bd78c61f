# promtool test rules ops/alerts/tests-of-days.yml: alerts that take hours to fire. Evaluating three days at ten-second intervals would take a minute.
rule_files: [rules.yml]
evaluation_interval: 10m

tests:
  - name: one disk will fill within a day, one has free space, and one has had space freed
    interval: 10m
    input_series:
      - series: fen_disk_free_bytes{instance="a"}
        values: 900-10x60
      - series: fen_disk_size_bytes{instance="a"}
        values: 1000x60
      - series: fen_disk_free_bytes{instance="b"}
        values: 900x60
      - series: fen_disk_size_bytes{instance="b"}
        values: 1000x60
      - series: fen_disk_free_bytes{instance="c"}
        values: 900x30 50x12 850x18
      - series: fen_disk_size_bytes{instance="c"}
        values: 1000x60
    alert_rule_test:
      - eval_time: 8h
        alertname: FenDiskFilling
        exp_alerts:
          - exp_labels: { severity: ticket, instance: a }
            exp_annotations:
              summary: "a: the data disk will soon be full"
              runbook: ops/runbooks/FenDiskFilling.md

  - name: the nightly backup has stopped
    interval: 1m
    input_series:
      - series: fen_restorable_timestamp_seconds{node="1",part="backup"}
        values: 1x4800
    alert_rule_test:
      - eval_time: 2d
        alertname: FenNotRestorable
      - eval_time: 3d
        alertname: FenNotRestorable
        exp_alerts:
          - exp_labels: { severity: ticket }
            exp_annotations:
              summary: "the last two minutes cannot be restored from the log archive, or there is no intact backup from the last two days"
              runbook: ops/runbooks/FenNotRestorable.md
