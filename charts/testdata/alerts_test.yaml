# promtool test rules charts/testdata/alerts_test.yaml
rule_files: [../eraftkdb-operator/files/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster alerts nobody
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", pod="my-shard-1-0", app_kubernetes_io_name="eraftkdb"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", pod="my-shard-1-0"}', values: 1x30}
      - {series: 'kdb_raft_is_leader{namespace="a", pod="my-shard-1-1"}', values: 0x30}
      - {series: 'kdb_raft_term{namespace="a", pod="my-shard-1-0"}', values: 3x30}
      - {series: 'kdb_disk_level{namespace="a", pod="my-shard-1-0"}', values: 0x30}
      - {series: 'kdb_quarantined{namespace="a", pod="my-shard-1-0"}', values: 0x30}
      - {series: 'kdb_proxy_errors_total{namespace="a", pod="my-proxy-0", code="timeout"}', values: 5x30}
      - {series: 'kdb_raft_fsync_stalls_total{namespace="a", pod="my-shard-1-0"}', values: 2x30}
    alert_rule_test:
      - {eval_time: 25m, alertname: KdbGroupWithoutLeader}
      - {eval_time: 25m, alertname: KdbServerDown}
      - {eval_time: 25m, alertname: KdbMemberMissing}
      - {eval_time: 25m, alertname: KdbReplicaQuarantined}
      - {eval_time: 25m, alertname: KdbDiskFillingUp}
      - {eval_time: 25m, alertname: KdbDiskFull}
      - {eval_time: 25m, alertname: KdbDiskSlow}
      - {eval_time: 25m, alertname: KdbCommandsFail}

  - name: a group loses its leader for longer than an election takes
    interval: 1m
    input_series:
      - {series: 'kdb_raft_is_leader{app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="x"}', values: 1 0x9}
      - {series: 'kdb_raft_is_leader{app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="1", pod="y"}', values: 0x10}
      - {series: 'kdb_raft_is_leader{app_kubernetes_io_instance="my", app_kubernetes_io_component="shard", kdb_eraft_io_group="2", pod="z"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 1m, alertname: KdbGroupWithoutLeader}
      - eval_time: 3m
        alertname: KdbGroupWithoutLeader
        exp_alerts:
          - exp_labels: {severity: critical, app_kubernetes_io_instance: my, app_kubernetes_io_component: shard, kdb_eraft_io_group: "1"}
            exp_annotations:
              summary: "my: the group shard 1 has no leader. Start the members that are down; `kdbctl status` names them."
              description: A majority of members must be up. See docs/operations.md#members.

  - name: a pod that cannot start has no target, and a whole cluster that was deleted alerts nobody
    interval: 1m
    input_series:
      - {series: 'up{namespace="a", pod="my-shard-1-0"}', values: 1x30}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", pod="my-shard-1-0"}', values: 3x30}
      - {series: 'up{namespace="a", pod="my-shard-1-1"}', values: 1x5 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="my", pod="my-shard-1-1"}', values: 3x5 stale}
      - {series: 'up{namespace="a", pod="old-shard-1-0"}', values: 1x5 stale}
      - {series: 'kdb_raft_term{namespace="a", app_kubernetes_io_instance="old", pod="old-shard-1-0"}', values: 3x5 stale}
    alert_rule_test:
      - {eval_time: 5m, alertname: KdbMemberMissing}
      - eval_time: 15m
        alertname: KdbMemberMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: a, app_kubernetes_io_instance: my, pod: my-shard-1-1}
            exp_annotations:
              summary: my-shard-1-1 is gone. Find out why it does not start, for example with `kubectl describe pod`.
              description: If its machine or its data is lost, replace the member. See docs/operations.md#members.

  - name: errors of a proxy, and a disk that fills up and stalls
    interval: 1m
    input_series:
      - {series: 'kdb_proxy_errors_total{namespace="a", pod="my-proxy-0", code="timeout"}', values: 0+6x20}
      - {series: 'kdb_disk_level{pod="my-shard-1-0"}', values: 1x10 2x10}
      - {series: 'kdb_raft_fsync_stalls_total{pod="my-shard-1-0"}', values: 0x5 1x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: KdbCommandsFail
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, pod: my-proxy-0}
            exp_annotations:
              summary: Clients of my-proxy-0 get -TIMEOUT or -UNKNOWN. `kdbctl status` shows whether a group has no leader.
              description: See docs/operations.md#members.
      - eval_time: 9m
        alertname: KdbDiskFillingUp
        exp_alerts:
          - exp_labels: {severity: warning, pod: my-shard-1-0}
            exp_annotations:
              summary: The disk of my-shard-1-0 fills up. Free some space, or grow its volume.
              description: At 92 % (disk-full), writes that grow data are refused. See docs/operations.md#full-disks.
      - {eval_time: 15m, alertname: KdbDiskFillingUp}
      - eval_time: 15m
        alertname: KdbDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, pod: my-shard-1-0}
            exp_annotations:
              summary: The disk of my-shard-1-0 is full. Free some space, or grow its volume.
              description: Writes are refused if most members of the group have no space. See docs/operations.md#full-disks.
      - eval_time: 10m
        alertname: KdbDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, pod: my-shard-1-0}
            exp_annotations:
              summary: Syncs of my-shard-1-0 take longer than a second. Check its disk.
              description: A leader with such a disk hands over leadership. See docs/operations.md#slow-disks.

  - name: moves that stand still or fail again and again alert, and those that advance do not
    interval: 1m
    input_series:
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="idle", pod="meta"}', values: 0x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="still", pod="meta"}', values: 512x20 0x10}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="still", pod="follower"}', values: 0x30}
      - {series: 'kdb_move_bytes_total{app_kubernetes_io_instance="still", pod="kv"}', values: 900x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="failing", pod="meta"}', values: 512x20 0x10}
      - {series: 'kdb_move_bytes_total{app_kubernetes_io_instance="failing", pod="kv"}', values: 0+900x30}
      - {series: 'kdb_move_attempts_given_up_total{app_kubernetes_io_instance="failing", pod="kv"}', values: 0+1x30}
      - {series: 'kdb_meta_move_slots_left{app_kubernetes_io_instance="large-slot", pod="meta"}', values: 1x30}
      - {series: 'kdb_move_bytes_total{app_kubernetes_io_instance="large-slot", pod="kv"}', values: 0+900x30}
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
              summary: "still: a move of slots does not advance. `kdbctl moves` says what it waits for."
              description: Remove the cause, or cancel the move. See docs/scaling.md#when-a-move-waits.
          - exp_labels: {severity: warning, app_kubernetes_io_instance: failing}
            exp_annotations:
              summary: "failing: a move of slots does not advance. `kdbctl moves` says what it waits for."
              description: Remove the cause, or cancel the move. See docs/scaling.md#when-a-move-waits.
      - {eval_time: 25m, alertname: KdbMoveStuck}
