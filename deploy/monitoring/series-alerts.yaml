# Example rules for the metrics of each series; see docs/monitor/PROMETHEUS.md.
# They expect the scrape job "finality-series". Change the thresholds to suit your jobs.
groups:
  - name: finality-series
    rules:
      - alert: FinalitySeriesBroken
        # The aggregation drops the label status, so the alert stays open when a late series starts to fail.
        expr: |
          max by (tenant, series) (finality_series_status{status=~"failing|late"})
          unless on (tenant, series) finality_series_paused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.series }} of tenant {{ $labels.tenant }} is failing or late"

      - alert: FinalitySeriesMetricsMissing
        # The route is unavailable while the job index catches up, and the rule above then has no data.
        expr: up{job="finality-series"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The metrics of the series cannot be scraped from {{ $labels.instance }}"
