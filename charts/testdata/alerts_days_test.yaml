# promtool test rules charts/testdata/alerts_days_test.yaml
# Tests of alerts that wait for days. At the interval of alerts_test.yaml, they would take minutes.
rule_files: [../eraftkdb-operator/files/alerts.yaml]
evaluation_interval: 30m
tests:
  - name: an upgrade alerts after a week despite restarts, unless it is finalized or rolled back
    interval: 30m
    input_series:
      # The only pod is replaced on the third day, and reports 0 while it restarts on the fifth. Finalization comes at 171h.
      - {series: 'kdb_meta_upgrade_rollback_possible{namespace="a", app_kubernetes_io_instance="open", instance="first"}', values: 1x99 stale}
      - {series: 'kdb_meta_upgrade_rollback_possible{namespace="a", app_kubernetes_io_instance="open", instance="second"}', values: _x101 1x98 0 1x140 0x9}
      - {series: 'kdb_meta_upgrade_rollback_possible{namespace="a", app_kubernetes_io_instance="finalized"}', values: 1x2 0x350}
      - {series: 'kdb_meta_upgrade_rollback_possible{namespace="a", app_kubernetes_io_instance="undone"}', values: 1x300 stale}
      - {series: 'kdb_meta_upgrade_rollback_possible{namespace="a", app_kubernetes_io_instance="retried"}', values: 1x99 stale _x48 1x210}
    promql_expr_test:
      - {eval_time: 167h, expr: &firing 'sum without (alertstate) (ALERTS{alertstate="firing"})'}
      - eval_time: 169h
        expr: *firing
        exp_samples:
          - {value: 1, labels: '{alertname="KdbUpgradeNotFinalized", severity="warning", namespace="a", app_kubernetes_io_instance="open"}'}
      - {eval_time: 172h, expr: *firing}
