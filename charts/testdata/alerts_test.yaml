# promtool test rules charts/testdata/alerts_test.yaml
# Most tests compare all alerts that fire, so they also show that no other one does. Samples are a minute apart. `stale` ends a
# series, as when its pod is deleted.
rule_files: [../eraftkdb-operator/files/alerts.yaml]
evaluation_interval: 30s
tests:
  - name: a healthy cluster alerts nobody
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_proxies_wanted{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x30}
      - {series: 'kdb_cluster_proxies_ready{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Available", status="True", reason="Serving"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Stalled", status="False", reason="Healthy"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 3x30}
      - {series: 'kdb_disk_level{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 0x30}
      - {series: 'kdb_quarantined{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 0x30}
      - {series: 'kdb_raft_fsync_stalls_total{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 2x30}
      - {series: 'kdb_raft_commit_index{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 0+100x30}
      - {series: 'kdb_raft_applied_index{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 0+99x30}
      - {series: 'kdb_proxy_errors_total{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="proxy", pod="proxy-0"}', values: 5x30}
    promql_expr_test:
      - {eval_time: 25m, expr: &firing 'sum without (alertstate) (ALERTS{alertstate="firing"})'}

  - name: a group's pods are deleted, and the alerts end when it is back
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 0x3 3x20}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale _x3 1x20}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale _x3 1x20}
    promql_expr_test:
      - {eval_time: 5m30s, expr: *firing}
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbGroupWithoutLeader", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}
      - {eval_time: 9m, expr: *firing}
    alert_rule_test:
      - eval_time: 6m
        alertname: KdbGroupWithoutLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, app_kubernetes_io_instance: my, app_kubernetes_io_component: shard, kdb_eraft_io_group: "1"}
            exp_annotations:
              summary: "my: the group shard 1 has no leader. Start the members that are down; `kdbctl status` names them."
              description: A majority of members must be up. If most volumes of a shard group are gone for good, follow docs/disaster-recovery.md.
              runbook_url: docs/alerts.md#kdbgroupwithoutleader

  - name: a group and the operator vanish together
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x4 stale}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x4 stale}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="meta", pod="meta-0", app_kubernetes_io_name="eraftkdb"}', values: 1x90}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="meta", pod="meta-0"}', values: 1x90}
    promql_expr_test:
      - {eval_time: 5m30s, expr: *firing}
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbGroupWithoutLeader", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}
      - eval_time: 90m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbGroupWithoutLeader", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}
          - {value: 1, labels: '{alertname="KdbOperatorAbsent", severity="warning", namespace="op"}'}

  - name: all pods and the operator vanish together
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x4 stale}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x4 stale}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'kdb_cluster_proxies_wanted{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x4 stale}
      - {series: 'kdb_cluster_proxies_ready{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale}
    promql_expr_test:
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbGroupWithoutLeader", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}
          - {value: 1, labels: '{alertname="KdbNoProxy", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="proxy"}'}
      - {eval_time: 70m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbOperatorAbsent", severity="warning", namespace="op"}'}]}

  - name: a group and the proxies vanish, and no operator was ever scraped
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'kdb_apply_owned_slots{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 512x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 1x4 stale}
      - {series: 'kdb_apply_owned_slots{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 512x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="proxy", pod="proxy-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbGroupWithoutLeader", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2"}'}
          - {value: 1, labels: '{alertname="KdbNoProxy", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="proxy"}'}

  - name: a group loses its leader for longer than an election takes
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="meta"}', values: 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="meta"}', values: 3x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="meta", pod="meta-0"}', values: 1 0 1 1 0x9}
    promql_expr_test:
      - {eval_time: 2m30s, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbGroupWithoutLeader", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="meta"}'}]}

  - name: only the operator is scraped
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Available", status="False", reason="NoLeader"}', values: _x10 1x20}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - {eval_time: 11m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}]}

  - name: a majority shares a zone, and another cluster has one member
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="FaultTolerant", status="False", reason="TooFewZones"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="small", type="FaultTolerant", status="False", reason="SingleMember"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing}
      - {eval_time: 17m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbNotFaultTolerant", severity="warning", namespace="a", app_kubernetes_io_instance="my"}'}]}

  - name: a cutover lasts, and its pod can no longer be read
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="SourcePaused", status="True", reason="Cutover"}', values: 1x2 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="SourcePaused", status="Unknown", reason="ImportUnreadable"}', values: _x3 1x20}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="early", type="SourcePaused", status="False", reason="ImportUnreadable"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 7m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbImportSourcePaused", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}]}

  - name: a group leaves by a scale-in
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="2"}', values: 3x3 stale}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="2"}', values: 3x3 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 1x4 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 7m, expr: *firing}
      - {eval_time: 20m, expr: *firing}

  - name: a group leaves by a scale-in, and no operator is scraped
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'kdb_apply_owned_slots{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1000x4 1024x25}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 1x4 stale}
      - {series: 'kdb_apply_owned_slots{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 24x4 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 7m, expr: *firing}
      - {eval_time: 20m, expr: *firing}

  - name: a cluster hibernates, and later the operator vanishes
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x14 stale}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x14 stale}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'kdb_cluster_proxies_wanted{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x4 0x9 stale}
      - {series: 'kdb_cluster_proxies_ready{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x4 0x9 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Available", status="False", reason="Hibernated"}', values: _x5 1x9 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing}
      - {eval_time: 19m, expr: *firing}

  - name: a cluster is deleted, and its last pod takes a while to end
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x4 stale}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x4 stale}
      - {series: 'kdb_cluster_proxies_wanted{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x4 stale}
      - {series: 'kdb_cluster_proxies_ready{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1", app_kubernetes_io_name="eraftkdb"}', values: 1x7 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1"}', values: 1x7 stale}
      - {series: 'kdb_hash_checks_undecided_total{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 0x2 1 1 stale}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - {eval_time: 20m, expr: *firing}

  - name: a cluster is deleted, and no operator is scraped
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="proxy", pod="proxy-0", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 7m, expr: *firing}
      - {eval_time: 20m, expr: *firing}

  - name: a new cluster has no proxy yet, and later loses its proxies
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_proxies_wanted{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 2x30}
      - {series: 'kdb_cluster_proxies_ready{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x4 2x4 0x20}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Available", status="False", reason="Creating"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 10m30s, expr: *firing}
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbNoProxy", severity="critical", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="proxy"}'}

  - name: a normal roll alerts nobody, and a stuck one does
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 2x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Ready", status="False", reason="Restarting"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Stalled", status="True", reason="RollStuck"}', values: _x20 1x10}
    promql_expr_test:
      - {eval_time: 19m, expr: *firing}
      - {eval_time: 21m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbRollStuck", severity="warning", namespace="a", app_kubernetes_io_instance="my"}'}]}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbRollStuck", severity="warning", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbQuorumAtRisk", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}

  - name: quorum is at risk with 2 of 3 and 3 of 5, but not with 4 of 5, 1 of 1, or while a group grows
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 2x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="2"}', values: 5x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="2"}', values: 3x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="3"}', values: 5x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="3"}', values: 4x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="4"}', values: 1x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="4"}', values: 1x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="5"}', values: 3 5x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="5"}', values: 3x30}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbQuorumAtRisk", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}
          - {value: 1, labels: '{alertname="KdbQuorumAtRisk", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2"}'}

  - name: a server is down outside Kubernetes
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-2", app_kubernetes_io_name="eraftkdb"}', values: 1 0x30}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing}
      - eval_time: 6m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbQuorumAtRisk", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}
          - {value: 1, labels: '{alertname="KdbServerDown", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-2", app_kubernetes_io_name="eraftkdb"}'}

  - name: members that lower replicas removed are not missing, but one that is lost later is
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 5x2 3x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 5x4 3x9 2x20}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-2", app_kubernetes_io_name="eraftkdb"}', values: 1x14 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-2"}', values: 1x14 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-3", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-3"}', values: 1x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-4", app_kubernetes_io_name="eraftkdb"}', values: 1x3 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-4"}', values: 1x3 stale}
    promql_expr_test:
      - {eval_time: 14m, expr: *firing}
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbMemberMissing", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-2"}'}
          - {value: 1, labels: '{alertname="KdbQuorumAtRisk", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}'}

  - name: a member is missing, and no operator is scraped
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1", app_kubernetes_io_name="eraftkdb"}', values: 1x4 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - {eval_time: 10m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbMemberMissing", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1"}'}]}

  - name: meta is lost
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Ready", status="False", reason="MetaLost"}', values: 1x4 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Stalled", status="True", reason="MetaLost"}', values: 1x4 stale}
    promql_expr_test:
      - {eval_time: 1m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbMetaLost", severity="critical", namespace="a", app_kubernetes_io_instance="my"}'}]}
      - {eval_time: 5m, expr: *firing}

  - name: a cluster is stalled
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Stalled", status="True", reason="ImagePullFailed"}', values: 1x9 stale}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbClusterStalled", severity="warning", namespace="a", app_kubernetes_io_instance="my", reason="ImagePullFailed"}'}]}
      - {eval_time: 10m, expr: *firing}

  - name: a member is sick, but not one that was slow for a moment
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 1x30}
      - {series: 'kdb_raft_sick{namespace="a", app_kubernetes_io_instance="my", pod="x", reason="slow"}', values: 0x9 1x5 0x14}
      - {series: 'kdb_raft_sick{namespace="a", app_kubernetes_io_instance="my", pod="y", reason="cut off"}', values: 0x9 1 0x19}
      - {series: 'kdb_raft_sick{namespace="a", app_kubernetes_io_instance="my", pod="z", reason="slow"}', values: 0x9 1 0x19}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - eval_time: 13m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbMemberSick", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x", reason="slow"}'}
          - {value: 1, labels: '{alertname="KdbMemberSick", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="y", reason="cut off"}'}
      - {eval_time: 21m, expr: *firing}

  - name: a member lags, but not one that fetches a snapshot
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 1x30}
      - {series: 'kdb_raft_commit_index{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 0+100x30}
      - {series: 'kdb_raft_applied_index{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1"}', values: 0+10x19 stale}
      - {series: 'kdb_raft_applied_index{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-2"}', values: 0x30}
      - {series: 'kdb_snapshot_fetched_bytes_total{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-2"}', values: 0+900x30}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - {eval_time: 15m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbMemberLags", severity="warning", namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="kv-1-1"}'}]}
      - {eval_time: 20m, expr: *firing}

  - name: a member tries one snapshot after another
    interval: 1m
    input_series:
      - {series: 'kdb_snapshot_attempts{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 1 2 2 2 3x5 0x20}
      - {series: 'kdb_snapshots_installed_total{namespace="a", app_kubernetes_io_instance="my", pod="y"}', values: 1x12 2 3 4x20}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 6m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbSnapshotRepeats", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}]}
      - {eval_time: 11m, expr: *firing}
      - {eval_time: 18m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbSnapshotRepeats", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="y"}'}]}

  - name: memory is near its limit
    interval: 1m
    input_series:
      - {series: 'kdb_memory_resident_bytes{namespace="a", app_kubernetes_io_instance="my", pod="full"}', values: 95x9 stale}
      - {series: 'kdb_memory_limit_bytes{namespace="a", app_kubernetes_io_instance="my", pod="full"}', values: 100x9 stale}
      - {series: 'kdb_memory_resident_bytes{namespace="a", app_kubernetes_io_instance="my", pod="fine"}', values: 85x30}
      - {series: 'kdb_memory_limit_bytes{namespace="a", app_kubernetes_io_instance="my", pod="fine"}', values: 100x30}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbMemoryNearLimit", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="full"}'}]}
      - {eval_time: 10m, expr: *firing}

  - name: no operator holds the lease, and watches fail
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op", pod="x"}', values: 1x4 stale}
      - {series: 'kdb_operator_leading{namespace="op", pod="y"}', values: 0x30}
      - {series: 'kdb_operator_failing_watches{namespace="op", pod="y"}', values: 0x9 2x20}
    promql_expr_test:
      - {eval_time: 9m, expr: *firing}
      - {eval_time: 10m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbOperatorAbsent", severity="warning", namespace="op"}'}]}
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbOperatorAbsent", severity="warning", namespace="op"}'}
          - {value: 1, labels: '{alertname="KdbOperatorWatchesFail", severity="warning", namespace="op"}'}

  - name: pods are scraped, but their operator never was
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", pod="x", app_kubernetes_io_name="eraftkdb", container="kv"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 5m, expr: *firing, exp_samples: [{value: 1, labels: '{alertname="KdbOperatorAbsent", severity="warning"}'}]}

  - name: results differ in one group, and the alert outlasts the member's replacement
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0"}', values: 1x19 stale}
      - {series: 'kdb_digest_first_suspect_index{namespace="a", app_kubernetes_io_instance="my", kdb_eraft_io_group="1", pod="kv-1-0"}', values: 0x4 123456789 0x13 stale}
      - {series: 'kdb_digest_first_suspect_index{namespace="a", app_kubernetes_io_instance="my", kdb_eraft_io_group="1", pod="kv-1-1"}', values: 0x4 123456999 stale}
      - {series: 'kdb_digest_first_suspect_index{namespace="a", app_kubernetes_io_instance="my", kdb_eraft_io_group="2", pod="kv-2-0"}', values: 0x19 stale}
    alert_rule_test:
      - {eval_time: 4m, alertname: KdbResultsDiffer}
      - eval_time: 15m
        alertname: KdbResultsDiffer
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, app_kubernetes_io_instance: my, kdb_eraft_io_group: "1"}
            exp_annotations:
              summary: "my: replicas of group 1 gave different results, at log entry 123456789 or later. Keep all data directories and logs."
              description: If a majority agrees, the member that differs is quarantined. Otherwise all members keep running.
              runbook_url: docs/alerts.md#kdbresultsdiffer
      - {eval_time: 25m, alertname: KdbResultsDiffer}

  - name: the faults of one server, which end with its cluster
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 1x19 stale}
      - {series: 'kdb_quarantined{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 1x19 stale}
      - {series: 'kdb_raft_suspect_peers{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 1x19 stale}
      - {series: 'kdb_hash_checks_undecided_total{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 0 1x18 stale}
      - {series: 'kdb_disk_level{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 1x9 2x9 stale}
      - {series: 'kdb_raft_fsync_stalls_total{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 0x4 1x14 stale}
      - {series: 'kdb_clock_skew_seconds{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 2x19 stale}
      - {series: 'kdb_log_time_ahead_seconds{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 2x19 stale}
      - {series: 'kdb_proxy_errors_total{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 0+6x19 stale}
      - {series: 'kdb_proxy_connections_rejected_total{namespace="a", app_kubernetes_io_instance="my", pod="x"}', values: 0+1x19 stale}
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbReplicaQuarantined", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbMemberLostLogEntries", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbReplicasDiffer", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbCommandsFail", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbDiskFillingUp", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbDiskSlow", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbClocksDiffer", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbClockAhead", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbClientsRefused", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
      - eval_time: 18m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbReplicaQuarantined", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbMemberLostLogEntries", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbReplicasDiffer", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbCommandsFail", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbDiskFull", severity="critical", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbClocksDiffer", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbClockAhead", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
          - {value: 1, labels: '{alertname="KdbClientsRefused", severity="warning", namespace="a", app_kubernetes_io_instance="my", pod="x"}'}
      - {eval_time: 20m, expr: *firing}

  - name: moves that stand still or fail again and again alert, and those that advance do not
    interval: 1m
    input_series:
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="idle", pod="meta"}', values: 0x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="still", pod="meta"}', values: 512x20 0x10}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="still", pod="follower"}', values: 0x30}
      - {series: 'kdb_move_bytes_total{app_kubernetes_io_instance="still", pod="kv"}', values: 900x30}
      - {series: 'kdb_move_bytes_total{app_kubernetes_io_instance="still", pod="resends"}', values: 0+900x30}
      - {series: 'kdb_move_progress_bytes_total{app_kubernetes_io_instance="still", pod="resends"}', values: 900x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="busy-slot", pod="meta"}', values: 1x30}
      - {series: 'kdb_move_progress_bytes_total{app_kubernetes_io_instance="busy-slot", pod="kv"}', values: 0+900x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="failing", pod="meta"}', values: 512x20 0x10}
      - {series: 'kdb_move_progress_bytes_total{app_kubernetes_io_instance="failing", pod="kv"}', values: 0+900x30}
      - {series: 'kdb_move_attempts_given_up_total{app_kubernetes_io_instance="failing", pod="kv"}', values: 0+1x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="large-slot", pod="meta"}', values: 1x30}
      - {series: 'kdb_move_progress_bytes_total{app_kubernetes_io_instance="large-slot", pod="kv"}', values: 0+900x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="advancing", pod="meta"}', values: 512-10x30}
      - {series: 'kdb_move_slots_total{app_kubernetes_io_instance="advancing", pod="kv"}', values: 0+10x30}
      - {series: 'kdb_move_attempts_given_up_total{app_kubernetes_io_instance="advancing", pod="kv"}', values: 0+1x30}
    alert_rule_test:
      - {eval_time: 9m, alertname: KdbMoveStuck}
      - eval_time: 15m
        alertname: KdbMoveStuck
        exp_alerts:
          - exp_labels: {severity: warning, app_kubernetes_io_instance: still}
            exp_annotations:
              summary: "still: a slot migration is stuck. `kdbctl moves` shows the cause."
              description: Remove the cause, or cancel the migration.
              runbook_url: docs/alerts.md#kdbmovestuck
          - exp_labels: {severity: warning, app_kubernetes_io_instance: failing}
            exp_annotations:
              summary: "failing: a slot migration is stuck. `kdbctl moves` shows the cause."
              description: Remove the cause, or cancel the migration.
              runbook_url: docs/alerts.md#kdbmovestuck
      - {eval_time: 25m, alertname: KdbMoveStuck}

  - name: a loan that stays alerts, and short ones do not
    interval: 1m
    input_series:
      - {series: 'kdb_loans_oldest_seconds{pod="busy"}', values: 2x10}
      - {series: 'kdb_loans_oldest_seconds{pod="once"}', values: 0 0 12 0x7}
      - {series: 'kdb_loans_oldest_seconds{pod="stuck"}', values: 0 0 30+60x4 0x3}
    promql_expr_test:
      - {eval_time: 2m30s, expr: *firing}
      - {eval_time: 8m, expr: *firing}
    alert_rule_test:
      - eval_time: 3m
        alertname: KdbLoanStuck
        exp_alerts:
          - exp_labels: {severity: critical, pod: stuck}
            exp_annotations:
              summary: The group that stuck leads has keys locked by a stuck cross-shard transaction.
              description: Commands on these keys time out. Check that the other groups have leaders.
              runbook_url: docs/alerts.md#kdbloanstuck

  - name: holds on expiry
    interval: 1m
    input_series:
      - {series: 'kdb_expiry_hold_end_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="forgotten", pod="a"}', values: 3600x70}
      - {series: 'kdb_apply_owned_slots{namespace="shop", app_kubernetes_io_instance="forgotten", pod="a"}', values: 512x70}
      - {series: 'kdb_expiry_hold_end_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="released", pod="a"}', values: 3600x20 0x50}
      - {series: 'kdb_apply_owned_slots{namespace="shop", app_kubernetes_io_instance="released", pod="a"}', values: 512x70}
      - {series: 'kdb_expiry_hold_end_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="extended", pod="a"}', values: 3600x20 9000x50}
      - {series: 'kdb_apply_owned_slots{namespace="shop", app_kubernetes_io_instance="extended", pod="a"}', values: 512x70}
      - {series: 'kdb_expiry_hold_end_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="no-slots", pod="a"}', values: 3600x70}
      - {series: 'kdb_apply_owned_slots{namespace="shop", app_kubernetes_io_instance="no-slots", pod="a"}', values: 0x70}
    alert_rule_test:
      - {eval_time: 29m, alertname: KdbExpiryHoldEnds}
      - eval_time: 35m
        alertname: KdbExpiryHoldEnds
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, app_kubernetes_io_instance: forgotten}
            exp_annotations:
              summary: "forgotten: the expiry pause ends within 30 minutes. Extend or release the pause."
              description: If an import is still running, keys that its source has renewed will be lost.
              runbook_url: docs/alerts.md#kdbexpiryholdends
      - {eval_time: 62m, alertname: KdbExpiryHoldEnds}

  - name: certificates
    interval: 1m
    input_series:
      - {series: 'kdb_tls_renewal_due_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="fresh", pod="a"}', values: 9000000x90}
      - {series: 'kdb_tls_renewal_due_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="old", pod="b"}', values: 1x90}
      - {series: 'kdb_tls_expiry_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="short", pod="c"}', values: 86400x90}
      - {series: 'kdb_tls_renewal_due_timestamp_seconds{namespace="shop", app_kubernetes_io_instance="short", pod="c"}', values: 64800x90}
      - {series: 'kdb_cluster_certificate_renewal_due_timestamp_seconds{cluster_namespace="shop", cluster_name="admin"}', values: 1x90}
      - {series: 'kdb_tls_reload_failing{pod="a"}', values: 1x3 0x20}
      - {series: 'kdb_tls_reload_failing{pod="b"}', values: 1x20}
    alert_rule_test:
      - {eval_time: 50m, alertname: KdbCertificateExpires}
      - eval_time: 70m
        alertname: KdbCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, app_kubernetes_io_instance: old}
            exp_annotations:
              summary: "old: a certificate expires soon. Renew it."
              description: Once the certificate expires, new connections fail.
              runbook_url: docs/alerts.md#kdbcertificateexpires
          - exp_labels: {severity: warning, namespace: shop, app_kubernetes_io_instance: admin}
            exp_annotations:
              summary: "admin: a certificate expires soon. Renew it."
              description: Once the certificate expires, new connections fail.
              runbook_url: docs/alerts.md#kdbcertificateexpires
      - eval_time: 15m
        alertname: KdbCertificateNotLoaded
        exp_alerts:
          - exp_labels: {severity: warning, pod: b}
            exp_annotations:
              summary: "b cannot load its new certificate. Its log names the file and the cause."
              description: The server keeps using the old certificate, but would fail to restart.
              runbook_url: docs/alerts.md#kdbcertificatenotloaded

  - name: backups, the archive and verifications alert by age, also if there never was one
    interval: 1m
    input_series:
      - {series: 'kdb_cluster_backup_timestamp_seconds{namespace="op", cluster_namespace="a", cluster_name="good", of="backup"}', values: 0+60x130}
      - {series: 'kdb_cluster_backup_max_age_seconds{namespace="op", cluster_namespace="a", cluster_name="good", of="backup"}', values: 1800x130}
      - {series: 'kdb_cluster_backup_timestamp_seconds{namespace="op", cluster_namespace="a", cluster_name="good", of="archive"}', values: 0+60x130}
      - {series: 'kdb_cluster_backup_max_age_seconds{namespace="op", cluster_namespace="a", cluster_name="good", of="archive"}', values: 300x130}
      - {series: 'kdb_cluster_backup_timestamp_seconds{namespace="op", cluster_namespace="a", cluster_name="good", of="verification"}', values: 0x130}
      - {series: 'kdb_cluster_backup_timestamp_seconds{namespace="op", cluster_namespace="a", cluster_name="old", of="backup"}', values: 60x130}
      - {series: 'kdb_cluster_backup_max_age_seconds{namespace="op", cluster_namespace="a", cluster_name="old", of="backup"}', values: 1800x130}
      - {series: 'kdb_cluster_backup_timestamp_seconds{namespace="op", cluster_namespace="a", cluster_name="old", of="archive"}', values: 0+60x10 600x119}
      - {series: 'kdb_cluster_backup_max_age_seconds{namespace="op", cluster_namespace="a", cluster_name="old", of="archive"}', values: 300x130}
      - {series: 'kdb_cluster_backup_timestamp_seconds{namespace="op", cluster_namespace="a", cluster_name="old", of="verification"}', values: 0x130}
      - {series: 'kdb_cluster_backup_max_age_seconds{namespace="op", cluster_namespace="a", cluster_name="old", of="verification"}', values: 1800x130}
    promql_expr_test:
      - {eval_time: 24m, expr: *firing}
      - eval_time: 27m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbArchiveBehind", severity="warning", namespace="a", app_kubernetes_io_instance="old", of="archive"}'}
      - eval_time: 95m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbArchiveBehind", severity="warning", namespace="a", app_kubernetes_io_instance="old", of="archive"}'}
          - {value: 1, labels: '{alertname="KdbBackupTooOld", severity="warning", namespace="a", app_kubernetes_io_instance="old", of="backup"}'}
          - {value: 1, labels: '{alertname="KdbBackupNotVerified", severity="warning", namespace="a", app_kubernetes_io_instance="old", of="verification"}'}

  - name: a failed backup alerts until one succeeds, and a gap for an hour
    interval: 1m
    input_series:
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="BackupHealthy", status="False", reason="BackupFailed"}', values: 1x20 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="new", type="BackupHealthy", status="False", reason="NoBackup"}', values: 1x80}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="asleep", type="BackupHealthy", status="Unknown", reason="Hibernated"}', values: 1x80}
      - {series: 'kdb_cluster_backup_archive_gaps{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x9 1x70}
    promql_expr_test:
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbBackupFails", severity="warning", namespace="a", app_kubernetes_io_instance="my", reason="BackupFailed"}'}
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbArchiveGap", severity="warning", namespace="a", app_kubernetes_io_instance="my"}'}
      - {eval_time: 75m, expr: *firing}

  - name: volumes alert at their maximum and in a growth that does not end, but not in a short growth
    interval: 1m
    input_series:
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="RoomToGrow", status="False", reason="AtMaximum"}', values: 1x20 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="stuck", type="RoomToGrow", status="Unknown", reason="GrowingVolumes"}', values: 1x20 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="quick", type="RoomToGrow", status="Unknown", reason="GrowingVolumes"}', values: 1x5 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="roomy", type="RoomToGrow", status="True", reason="BelowMaximum"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - eval_time: 18m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbVolumesCannotGrow", severity="warning", namespace="a", app_kubernetes_io_instance="my", reason="AtMaximum"}'}
          - {value: 1, labels: '{alertname="KdbVolumesCannotGrow", severity="warning", namespace="a", app_kubernetes_io_instance="stuck", reason="GrowingVolumes"}'}
      - {eval_time: 25m, expr: *firing}

  - name: a refusing database alerts before it is full and across a fail-over, but a cache and one without a limit do not
    interval: 1m
    input_series:
      - {series: 'kdb_database_used_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="1"}', values: 70x4 85x4 0x15}
      - {series: 'kdb_database_limit_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="1"}', values: 100x9 0x15}
      - {series: 'kdb_database_evicts{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="1"}', values: 0x25}
      - {series: 'kdb_database_used_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-1", database="1"}', values: 0x9 85x4 101x10}
      - {series: 'kdb_database_limit_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-1", database="1"}', values: 0x9 100x9 200x5}
      - {series: 'kdb_database_full{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-1", database="1"}', values: 0x14 1x4 0x5}
      - {series: 'kdb_database_used_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="2"}', values: 105x25}
      - {series: 'kdb_database_limit_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="2"}', values: 100x25}
      - {series: 'kdb_database_evicts{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="2"}', values: 1x25}
      - {series: 'kdb_database_used_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="3"}', values: 50x25}
      - {series: 'kdb_database_limit_bytes{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="3"}', values: 0x25}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbDatabaseNearlyFull", severity="warning", namespace="a", app_kubernetes_io_instance="my", database="1"}'}
      - eval_time: 17m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbDatabaseNearlyFull", severity="warning", namespace="a", app_kubernetes_io_instance="my", database="1"}'}
          - {value: 1, labels: '{alertname="KdbDatabaseFull", severity="critical", namespace="a", app_kubernetes_io_instance="my", database="1"}'}
      - {eval_time: 21m, expr: *firing}

  - name: lost events alert once for all replicas, and a count that arrives with a slot does not
    interval: 1m
    input_series:
      - {series: 'kdb_keyspace_stream_lost_total{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="3"}', values: 0x4 7x25}
      - {series: 'kdb_keyspace_stream_lost_total{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-1", database="3"}', values: 0x4 7x25}
      - {series: 'kdb_keyspace_stream_lost_total{namespace="a", app_kubernetes_io_instance="my", pod="kv-1-0", database="4"}', values: _x4 9x25}
    promql_expr_test:
      - {eval_time: 4m, expr: *firing}
      - eval_time: 8m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbEventsLost", severity="warning", namespace="a", app_kubernetes_io_instance="my", database="3"}'}
      - {eval_time: 25m, expr: *firing}

  - name: without an operator, a stuck or dead archiver alerts, and is no group that lacks a leader
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="fine", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 1x30}
      - {series: 'kdb_backup_window_end_timestamp_seconds{namespace="a", app_kubernetes_io_instance="fine", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 0+60x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="stuck", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 1x30}
      - {series: 'kdb_backup_window_end_timestamp_seconds{namespace="a", app_kubernetes_io_instance="stuck", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 0+60x5 300x25}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="dead", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 1x5 0x25}
      - {series: 'kdb_backup_window_end_timestamp_seconds{namespace="a", app_kubernetes_io_instance="dead", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 0+60x5 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="removed", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 1x5 stale}
      - {series: 'kdb_backup_window_end_timestamp_seconds{namespace="a", app_kubernetes_io_instance="removed", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 0+60x5 stale}
    promql_expr_test:
      - {eval_time: 10m, expr: *firing}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbArchiveBehind", severity="warning", namespace="a", app_kubernetes_io_instance="stuck", of="archive"}'}
          - {value: 1, labels: '{alertname="KdbArchiveBehind", severity="warning", namespace="a", app_kubernetes_io_instance="dead", of="archive"}'}
          - {value: 1, labels: '{alertname="KdbServerDown", severity="warning", namespace="a", app_kubernetes_io_instance="dead", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}'}

  - name: without an operator, a gap alerts for an hour, also one from before the first scrape
    interval: 1m
    input_series:
      - {series: 'kdb_backup_archive_gaps_total{namespace="a", app_kubernetes_io_instance="later", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 0x9 1x70}
      - {series: 'kdb_backup_archive_gaps_total{namespace="a", app_kubernetes_io_instance="start", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 1x80}
      - {series: 'process_start_time_seconds{namespace="a", app_kubernetes_io_instance="start", app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}', values: 0x80}
    promql_expr_test:
      - eval_time: 30m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbArchiveGap", severity="warning", namespace="a", app_kubernetes_io_instance="later"}'}
          - {value: 1, labels: '{alertname="KdbArchiveGap", severity="warning", namespace="a", app_kubernetes_io_instance="start"}'}
      - {eval_time: 75m, expr: *firing}

  - name: a standby that follows alerts nobody, although it has no proxies and owns no slots
    interval: 1m
    input_series:
      - {series: 'kdb_operator_leading{namespace="op"}', values: 1x30}
      - {series: 'kdb_cluster_paused{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_members_wanted{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 1x30}
      - {series: 'kdb_cluster_members_healthy{namespace="op", cluster_namespace="a", cluster_name="my", group="1"}', values: 1x30}
      - {series: 'kdb_cluster_proxies_wanted{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_proxies_ready{namespace="op", cluster_namespace="a", cluster_name="my"}', values: 0x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Available", status="False", reason="Standby"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Standby", status="True", reason="Following"}', values: 1x30}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}', values: 1x30}
      - {series: 'kdb_apply_owned_slots{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}', values: 0x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="BackupHealthy", status="Unknown", reason="Standby"}', values: 1x30}
      # The replayer restarts, and has no point at first.
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="standby", pod="old", app_kubernetes_io_name="eraftkdb"}', values: 1x9 stale}
      - {series: 'kdb_standby_timestamp_seconds{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="standby", pod="old"}', values: -15+60x9 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="standby", pod="new", app_kubernetes_io_name="eraftkdb"}', values: _x11 1x19}
      - {series: 'kdb_standby_timestamp_seconds{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="standby", pod="new"}', values: _x11 0 705+60x18}
      # Prometheus scrapes only the operator.
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="unscraped", type="Standby", status="True", reason="Following"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 12m, expr: *firing}
      - {eval_time: 16m, expr: *firing}
      - {eval_time: 25m, expr: *firing}

  - name: each standby alerts for itself if it lags, fills or lacks its replayer, until it is promoted
    interval: 1m
    input_series:
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="fine", type="Standby", status="True", reason="Following"}', values: 1x30}
      - {series: 'kdb_standby_timestamp_seconds{namespace="a", app_kubernetes_io_instance="fine", app_kubernetes_io_component="standby"}', values: -60+60x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="lags", type="Standby", status="False", reason="Behind"}', values: 1x30}
      - {series: 'kdb_standby_timestamp_seconds{namespace="a", app_kubernetes_io_instance="lags", app_kubernetes_io_component="standby"}', values: -61+60x14 890+60x15}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="fills", type="Standby", status="False", reason="Filling"}', values: 1x30}
      - {series: 'kdb_standby_timestamp_seconds{namespace="a", app_kubernetes_io_instance="fills", app_kubernetes_io_component="standby"}', values: 0x14 890+60x15}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="pending", type="Standby", status="False", reason="Creating"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="promoted", type="Standby", status="False", reason="Behind"}', values: 1x14 stale}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="promoted", type="Standby", status="False", reason="Promoted"}', values: _x15 1x15}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="asleep", type="Standby", status="False", reason="Hibernated"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="deleted", type="Standby", status="False", reason="ReplayerDown"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="deleted", type="Ready", status="False", reason="Deleting"}', values: 1x30}
    promql_expr_test:
      - {eval_time: 4m30s, expr: *firing}
      - eval_time: 10m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="lags"}'}
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="fills"}'}
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="pending"}'}
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="promoted"}'}
      - eval_time: 16m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="pending"}'}

  - name: without an operator, a dead replayer alerts until the promotion, and is no group that lacks a leader
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}', values: 1x30}
      - {series: 'kdb_apply_owned_slots{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1"}', values: 0x14 1024x15}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="standby", app_kubernetes_io_name="eraftkdb"}', values: 1x4 0x25}
      - {series: 'kdb_standby_timestamp_seconds{namespace="a", app_kubernetes_io_instance="my", app_kubernetes_io_component="standby"}', values: -15+60x4 stale}
      - {series: 'up{namespace="a", app_kubernetes_io_instance="never", app_kubernetes_io_component="standby", app_kubernetes_io_name="eraftkdb"}', values: 0x30}
    promql_expr_test:
      - eval_time: 9m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="never"}'}
      - eval_time: 11m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="my"}'}
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="never"}'}
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbStandbyBehind", severity="warning", namespace="a", app_kubernetes_io_instance="never"}'}

  - name: a demotion pages only while its final point is missing
    interval: 1m
    input_series:
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Available", status="False", reason="Demoted"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="my", type="Demoted", status="True", reason="Demoted"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="stuck", type="Available", status="False", reason="Demoted"}', values: 1x30}
      - {series: 'kdb_cluster_condition{namespace="op", cluster_namespace="a", cluster_name="stuck", type="Demoted", status="False", reason="Demoting"}', values: 1x30}
    promql_expr_test:
      - eval_time: 25m
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbClusterUnavailable", severity="critical", namespace="a", app_kubernetes_io_instance="stuck"}'}
