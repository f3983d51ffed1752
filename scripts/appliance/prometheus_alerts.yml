# Alert rules for Prometheus. They assume that the scrape job is named zs3.
groups:
  - name: zs3
    rules:
      - alert: Zs3Down
        expr: up{job="zs3"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "zs3 on {{ $labels.instance }} does not answer."

      # This rule covers everything that `zs3 status` reports.
      - alert: Zs3NeedsAttention
        expr: zs3_problems > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "zs3 on {{ $labels.instance }} needs attention. Run zs3 status."

      - alert: Zs3DamagedObjects
        expr: zs3_damaged_objects > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "zs3 on {{ $labels.instance }} has damaged objects that it cannot repair."

      - alert: Zs3DroppedUnsentFiles
        expr: increase(zs3_dropped_unsent_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "zs3 on {{ $labels.instance }} has dropped unsent files of {{ $labels.bucket }}."

      - alert: Zs3ServerErrors
        expr: >-
          sum by (instance) (rate(zs3_requests_total{status=~"5.."}[10m]))
          > 0.05 * sum by (instance) (rate(zs3_requests_total[10m]))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "More than 5% of the requests to zs3 on {{ $labels.instance }} fail."

      - alert: Zs3DiskFillingUp
        expr: >-
          predict_linear(zs3_disk_free_bytes[6h], 2 * 86400) < 0
          or predict_linear(zs3_bucket_disk_free_bytes[6h], 2 * 86400) < 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A disk of zs3 on {{ $labels.instance }} will be full within two days."
