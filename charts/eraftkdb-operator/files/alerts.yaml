# Alert rules for Prometheus. The chart makes a PrometheusRule of them; elsewhere, name this file in rule_files.
# docs/monitoring.md says which labels the servers need. `promtool test rules files/alerts_test.yaml` tests the rules.
groups:
  - name: eraftkdb
    rules:
      - alert: KdbGroupWithoutLeader
        expr: max by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (kdb_raft_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: the group {{ $labels.app_kubernetes_io_component }}
            {{ $labels.kdb_eraft_io_group }} has no leader. Start the members that are down; `kdbctl status` names them.
          description: A majority of members must be up. See docs/operations.md#members.

      - alert: KdbServerDown
        expr: up{app_kubernetes_io_name="eraftkdb"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} does not answer. Look at its log."
          description: If its machine or its data is lost, replace the member. See docs/operations.md#members.

      # It answered within the last day, and the rest of its cluster still does.
      - alert: KdbMemberMissing
        expr: |
          group by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group, pod) (
            last_over_time(kdb_raft_term[1d])
          )
          unless on (namespace, pod) up
          and on (namespace, app_kubernetes_io_instance) kdb_raft_term
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} is gone. Find out why it does not start, for example with `kubectl describe pod`."
          description: If its machine or its data is lost, replace the member. See docs/operations.md#members.

      - alert: KdbReplicaQuarantined
        expr: kdb_quarantined > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data of {{ $labels.pod }} is damaged. Check its disk, and replace the member."
          description: The member is stopped, and the rest of its group goes on. See docs/operations.md#damaged-data.

      - alert: KdbMemberLostLogEntries
        expr: kdb_raft_suspect_peers > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A member of the group that {{ $labels.pod }} leads lost log entries that it had acknowledged.
            Check its disk, and replace the member; `kdbctl status` names it.
          description: It no longer counts towards a majority. See docs/operations.md#members.

      - alert: KdbReplicasDiffer
        expr: increase(kdb_hash_checks_undecided_total[1d]) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Replicas of the group that {{ $labels.pod }} leads differ, and no majority agrees.
            Check the disks, and keep all data directories.
          description: See docs/operations.md#damaged-data.

      - alert: KdbDiskFillingUp
        expr: kdb_disk_level == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.pod }} fills up. Free some space, or grow its volume."
          description: At 92 % (disk-full), writes that grow data are refused. See docs/operations.md#full-disks.

      - alert: KdbDiskFull
        expr: kdb_disk_level > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.pod }} is full. Free some space, or grow its volume."
          description: Writes are refused if most members of the group have no space. See docs/operations.md#full-disks.

      - alert: KdbDiskSlow
        expr: increase(kdb_raft_fsync_stalls_total[10m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Syncs of {{ $labels.pod }} take longer than a second. Check its disk."
          description: A leader with such a disk hands over leadership. See docs/operations.md#slow-disks.

      - alert: KdbClocksDiffer
        expr: kdb_clock_skew_seconds > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A clock in the group that {{ $labels.pod }} leads is off. Check time synchronization on its machines."
          description: Keys may expire late or early if most clocks are wrong. See docs/guarantees.md#expiry.

      - alert: KdbClockAhead
        expr: kdb_log_time_ahead_seconds > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Most clocks of the group that {{ $labels.pod }} leads were ahead.
            Check time synchronization on its machines.
          description: See docs/guarantees.md#expiry.

      # Slots change owner in portions, so one large slot may take long. Data that is sent counts as progress, unless attempts fail.
      - alert: KdbMoveStuck
        expr: |
          max by (namespace, app_kubernetes_io_instance) (kdb_meta_move_slots_left) > 0
          unless sum by (namespace, app_kubernetes_io_instance) (increase(kdb_move_slots_total[5m])) > 0
          unless (
            sum by (namespace, app_kubernetes_io_instance) (increase(kdb_move_bytes_total[5m])) > 0
            unless sum by (namespace, app_kubernetes_io_instance) (increase(kdb_move_attempts_given_up_total[5m])) > 0
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: a move of slots does not advance. `kdbctl moves` says what it waits for.
          description: Remove the cause, or cancel the move. See docs/scaling.md#when-a-move-waits.

      - alert: KdbCommandsFail
        expr: sum by (namespace, app_kubernetes_io_instance, pod) (rate(kdb_proxy_errors_total[5m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Clients of {{ $labels.pod }} get -TIMEOUT or -UNKNOWN. `kdbctl status` shows whether a group has no leader.
          description: See docs/operations.md#members.

      - alert: KdbClientsRefused
        expr: increase(kdb_proxy_connections_rejected_total[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} refuses clients, because max-clients is reached. Raise it, or start more proxies."
          description: See docs/configuration.md.
