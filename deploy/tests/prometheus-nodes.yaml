# Tests ../monitoring/prometheus-nodes.yaml: `promtool test rules deploy/tests/prometheus-nodes.yaml`.
rule_files: [../monitoring/prometheus-nodes.yaml]
evaluation_interval: 1m
tests:
  - name: everything works
    interval: 1m
    input_series:
      - {series: 'up{job="route-arbiter", instance="a"}', values: 1x30}
      - {series: 'arbiter_route_right{job="route-arbiter", instance="a", route="private-1"}', values: 1x30}
      - {series: 'arbiter_plan_age_seconds{job="route-arbiter", instance="a"}', values: 0.2x30}
    alert_rule_test:
      - {eval_time: 20m, alertname: RouteArbiterNodeSilent}
      - {eval_time: 20m, alertname: RouteArbiterRouteNotRight}
      - {eval_time: 20m, alertname: RouteArbiterDoesNotPlan}
  - name: one of two nodes is gone, the other one sees a route on a dead path, and the leader hangs
    interval: 1m
    input_series:
      - {series: 'up{job="route-arbiter", instance="a"}', values: 0x30}
      - {series: 'up{job="route-arbiter", instance="b"}', values: 1x30}
      - {series: 'up{job="another", instance="c"}', values: 0x30}
      - {series: 'arbiter_route_right{job="route-arbiter", instance="b", route="private-1"}', values: 0x30}
      - {series: 'arbiter_plan_age_seconds{job="route-arbiter", instance="b"}', values: 0+60x30}
    alert_rule_test:
      - {eval_time: 1m, alertname: RouteArbiterRouteNotRight}
      - {eval_time: 10m, alertname: RouteArbiterAllNodesSilent}
      - eval_time: 10m
        alertname: RouteArbiterNodeSilent
        exp_alerts:
          - exp_labels: {severity: warning, job: route-arbiter, instance: a}
            exp_annotations:
              summary: a does not answer
              description: "see whether the host and its service run: `systemctl status arbiterd`"
      - eval_time: 10m
        alertname: RouteArbiterRouteNotRight
        exp_alerts:
          - exp_labels: {severity: critical, job: route-arbiter, route: private-1}
            exp_annotations:
              summary: private-1 is not on its committed path, or that path is not Up
              description: "see why: `arbiterctl explain private-1`"
      - eval_time: 10m
        alertname: RouteArbiterDoesNotPlan
        exp_alerts:
          - exp_labels: {severity: critical, job: route-arbiter}
            exp_annotations:
              summary: "the leader has stopped planning: no route moves"
              description: "see its log: `journalctl -u arbiterd`. `arbiterctl handover NODE` makes another node the leader"
