# What no alarm of Route Arbiter can say. The alerts for its alarms are in prometheus-alarms.yaml, and docs/monitoring.md describes both.
groups:
  - name: route-arbiter-nodes
    rules:
      - alert: RouteArbiterAllNodesSilent
        expr: max by (job) (up{job=~"route-arbiter.*"}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "no node answers: nothing watches the traffic, and no route moves"
          description: "see whether the hosts and their services run: `systemctl status arbiterd`"
      - alert: RouteArbiterNodeSilent
        expr: up{job=~"route-arbiter.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "see whether the host and its service run: `systemctl status arbiterd`"
      - alert: RouteArbiterRouteNotRight
        expr: max by (job, route) (arbiter_route_right unless on (job, instance) (arbiter_leader == 0 and on (job) arbiter_leader == 1)) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.route }} is not on its committed path, or that path is not Up"
          description: "see why: `arbiterctl explain {{ $labels.route }}`"
      - alert: RouteArbiterDoesNotPlan
        expr: max by (job) (arbiter_plan_age_seconds) > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the leader has stopped planning: no route moves"
          description: "see its log: `journalctl -u arbiterd`. `arbiterctl handover NODE` makes another node the leader"
