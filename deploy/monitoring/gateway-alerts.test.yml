# Each alert fires for `bad`, and is quiet for `good`: promtool test rules gateway-alerts.test.yml
rule_files: [gateway-alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="tenon-gateway",instance="bad"}', values: '0x20'}
      - {series: 'up{job="tenon-gateway",instance="good"}', values: '1x20'}
    alert_rule_test:
      - alertname: TenonGatewayDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon-gateway, instance: bad}
            exp_annotations: {summary: 'bad does not answer', runbook_url: '#a-gateway-has-a-problem'}

  - interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="tenon-gateway",instance="bad"}', values: '0x20'}
      - {series: 'etcd_server_has_leader{job="tenon-gateway",instance="good"}', values: '1x20'}
    alert_rule_test:
      - alertname: TenonGatewayNotReady
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon-gateway, instance: bad}
            exp_annotations: {summary: 'bad serves no calls', runbook_url: '#a-gateway-has-a-problem'}

  - interval: 1m
    input_series:
      - {series: 'grpc_server_handled_total{job="tenon-gateway",instance="bad",grpc_type="unary",grpc_code="OK"}', values: '0+1000x20'}
      - {series: 'grpc_server_handled_total{job="tenon-gateway",instance="good",grpc_type="unary",grpc_code="OK"}', values: '0+1000x20'}
      - {series: 'grpc_server_handled_total{job="tenon-gateway",instance="bad",grpc_type="unary",grpc_code="Unavailable"}', values: '0+20x20'}
      - {series: 'grpc_server_handled_total{job="tenon-gateway",instance="good",grpc_type="unary",grpc_code="Unavailable"}', values: '0+5x20'}
    alert_rule_test:
      - alertname: TenonGatewayCallsFail
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: page, job: tenon-gateway, instance: bad}
            exp_annotations: {summary: 'bad fails over 1 % of its calls', runbook_url: '#a-gateway-has-a-problem'}

  - interval: 1m
    input_series:
      - {series: 'grpc_server_handling_seconds_bucket{job="tenon-gateway",instance="bad",grpc_service="etcdserverpb.KV",le="0.25"}', values: '0+90x20'}
      - {series: 'grpc_server_handling_seconds_bucket{job="tenon-gateway",instance="good",grpc_service="etcdserverpb.KV",le="0.25"}', values: '0+100x20'}
      - {series: 'grpc_server_handling_seconds_bucket{job="tenon-gateway",instance="bad",grpc_service="etcdserverpb.KV",le="1.0"}', values: '0+100x20'}
      - {series: 'grpc_server_handling_seconds_bucket{job="tenon-gateway",instance="good",grpc_service="etcdserverpb.KV",le="1.0"}', values: '0+100x20'}
      - {series: 'grpc_server_handling_seconds_bucket{job="tenon-gateway",instance="bad",grpc_service="etcdserverpb.KV",le="+Inf"}', values: '0+100x20'}
      - {series: 'grpc_server_handling_seconds_bucket{job="tenon-gateway",instance="good",grpc_service="etcdserverpb.KV",le="+Inf"}', values: '0+100x20'}
    alert_rule_test:
      - alertname: TenonGatewayCallsSlow
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon-gateway, instance: bad}
            exp_annotations: {summary: 'bad needs over 250 ms for 1 % of its calls', runbook_url: '#a-gateway-has-a-problem'}

  - interval: 1m
    input_series:
      - {series: 'tenon_gateway_watches_behind{job="tenon-gateway",instance="bad"}', values: '1x20'}
      - {series: 'tenon_gateway_watches_behind{job="tenon-gateway",instance="good"}', values: '1x5 0 1x14'}
    alert_rule_test:
      - alertname: TenonGatewayWatchesLag
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon-gateway, instance: bad}
            exp_annotations: {summary: 'bad has watches that lag', runbook_url: '#a-gateway-has-a-problem'}

  - interval: 1m
    input_series:
      - {series: 'tenon_gateway_shed_total{job="tenon-gateway",instance="bad"}', values: '0+1x20'}
      - {series: 'tenon_gateway_shed_total{job="tenon-gateway",instance="good"}', values: '3x20'}
    alert_rule_test:
      - alertname: TenonGatewaySheds
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon-gateway, instance: bad}
            exp_annotations: {summary: 'bad closes connections at its limits', runbook_url: '#a-gateway-has-a-problem'}

  - interval: 1m
    input_series:
      - {series: 'tenon_gateway_certificate_end_seconds{job="tenon-gateway",instance="bad"}', values: '86400x20'}
      - {series: 'tenon_gateway_certificate_end_seconds{job="tenon-gateway",instance="good"}', values: '8640000x20'}
    alert_rule_test:
      - alertname: TenonGatewayCertificateEnds
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: tenon-gateway, instance: bad}
            exp_annotations: {summary: 'bad has a certificate that ends within 14 days', runbook_url: '#a-gateway-has-a-problem'}
