# Alerts for tenon-gateway. Let the job `tenon-gateway` scrape the address of each --monitor.
# alerts.yml explains the labels.
groups:
  - name: tenon-gateway
    rules:
      - alert: TenonGatewayDown
        expr: up{job="tenon-gateway"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-gateway-has-a-problem'

      - alert: TenonGatewayNotReady
        expr: etcd_server_has_leader{job="tenon-gateway"} == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} serves no calls'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-gateway-has-a-problem'

      - alert: TenonGatewayCallsFail
        expr: |
          sum by (job, instance) (rate(grpc_server_handled_total{job="tenon-gateway", grpc_type="unary", grpc_code=~"Internal|Unavailable|ResourceExhausted"}[5m]))
            > 0.01 * sum by (job, instance) (rate(grpc_server_handled_total{job="tenon-gateway", grpc_type="unary"}[5m]))
        for: 5m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} fails over 1 % of its calls'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-gateway-has-a-problem'

      - alert: TenonGatewayCallsSlow
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(grpc_server_handling_seconds_bucket{job="tenon-gateway", grpc_service="etcdserverpb.KV"}[5m]))) > 0.25
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} needs over 250 ms for 1 % of its calls'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-gateway-has-a-problem'

      - alert: TenonGatewayWatchesLag
        expr: tenon_gateway_watches_behind > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has watches that lag'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-gateway-has-a-problem'

      - alert: TenonGatewaySheds
        expr: increase(tenon_gateway_shed_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} closes connections at its limits'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-gateway-has-a-problem'

      - alert: TenonGatewayCertificateEnds
        expr: tenon_gateway_certificate_end_seconds - time() < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has a certificate that ends within 14 days'
          runbook_url: '{{ $externalLabels.tenon_runbooks }}#a-gateway-has-a-problem'
