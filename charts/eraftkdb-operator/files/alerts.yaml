# Alert rules for Prometheus. The chart makes a PrometheusRule of them; elsewhere, name this file in rule_files.
# docs/metrics.md says which labels the targets need. `promtool test rules charts/testdata/alerts_test.yaml` tests the rules.
#
# All rules are in one group, because later ones read what earlier ones record. A rule that reads its own series gets the result of
# the previous evaluation. That is how it remembers pods that have vanished.
groups:
  - name: eraftkdb
    interval: 30s
    rules:
      # The operator's series, with the labels that the servers have.
      - record: kdb:condition
        expr: |
          max by (namespace, app_kubernetes_io_instance, type, status, reason) (
            label_replace(label_replace(kdb_cluster_condition,
              "namespace", "$1", "cluster_namespace", "(.*)"),
              "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)")
          )
      - record: kdb:members_wanted
        expr: |
          max by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (
            label_replace(label_replace(label_replace(label_replace(label_replace(kdb_cluster_members_wanted,
              "namespace", "$1", "cluster_namespace", "(.*)"),
              "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)"),
              "app_kubernetes_io_component", "meta", "group", "meta"),
              "app_kubernetes_io_component", "shard", "group", "[0-9]+"),
              "kdb_eraft_io_group", "$1", "group", "([0-9]+)")
          )
      - record: kdb:members_healthy
        expr: |
          max by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (
            label_replace(label_replace(label_replace(label_replace(label_replace(kdb_cluster_members_healthy,
              "namespace", "$1", "cluster_namespace", "(.*)"),
              "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)"),
              "app_kubernetes_io_component", "meta", "group", "meta"),
              "app_kubernetes_io_component", "shard", "group", "[0-9]+"),
              "kdb_eraft_io_group", "$1", "group", "([0-9]+)")
          )
      - record: kdb:proxies_wanted
        expr: |
          max by (namespace, app_kubernetes_io_instance) (
            label_replace(label_replace(kdb_cluster_proxies_wanted,
              "namespace", "$1", "cluster_namespace", "(.*)"),
              "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)")
          )
      - record: kdb:proxies_ready
        expr: |
          max by (namespace, app_kubernetes_io_instance) (
            label_replace(label_replace(kdb_cluster_proxies_ready,
              "namespace", "$1", "cluster_namespace", "(.*)"),
              "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)")
          )

      # The standbys that should follow a primary. The operator decides. Without it, a standby has a replayer among its targets,
      # and its groups own no slots before the promotion.
      - record: kdb:standby
        expr: |
          group by (namespace, app_kubernetes_io_instance) (
            kdb:condition{type="Standby", reason!="Promoted"}
            unless on (namespace, app_kubernetes_io_instance) kdb:condition{reason=~"Deleting|Hibernated"}
            or (
              up{app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="standby"}
              unless on (namespace, app_kubernetes_io_instance) (kdb:condition or kdb_apply_owned_slots > 0)
            )
          )

      # The clusters that serve no clients on purpose. A demotion without its final point is an outage, because no successor can serve.
      - record: kdb:not_serving
        expr: kdb:standby or group by (namespace, app_kubernetes_io_instance) (kdb:condition{type="Demoted", status="True"})

      # 1 for a backup, archive or verification that is older than its limit. One that never happened has the time 0.
      # Outside Kubernetes, the archiver reports for itself. A dead archiver counts for as long as it is a target.
      - record: kdb:backup_overdue
        expr: |
          group by (namespace, app_kubernetes_io_instance, of) (
            label_replace(label_replace(time() - kdb_cluster_backup_timestamp_seconds > kdb_cluster_backup_max_age_seconds,
              "namespace", "$1", "cluster_namespace", "(.*)"),
              "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)")
            or label_replace(
              up{app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="archive"}
              unless on (namespace, app_kubernetes_io_instance) time() - max_over_time(kdb_backup_window_end_timestamp_seconds[6m]) <= 300,
              "of", "archive", "", "")
          )

      # A working operator reports this cluster, or it did until the cluster was deleted.
      - record: kdb:managed
        expr: |
          group by (namespace, app_kubernetes_io_instance) (
            label_replace(label_replace(
              last_over_time(kdb_cluster_paused[1h]) and on (namespace, job) kdb_operator_leading == 1,
              "namespace", "$1", "cluster_namespace", "(.*)"),
              "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)")
          )

      # The groups that must have a leader, and the proxies as one more component. The operator decides. Without it, a component
      # is needed from the time it is seen, for as long as its cluster has a target, or for an hour after the operator vanished.
      # A shard group that is gone has left by a scale-in if the others own all 1024 slots.
      - record: kdb:needed
        expr: |
          group by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (
            (kdb:members_wanted or label_replace(kdb:proxies_wanted > 0, "app_kubernetes_io_component", "proxy", "", ""))
            unless on (namespace, app_kubernetes_io_instance) kdb:condition{type=~"Ready|Available", reason=~"Deleting|Hibernated"}
            or (
              kdb_raft_is_leader
              or up{app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component!~"archive|standby"} == 0
              or up{app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component="proxy"}
              or (
                kdb:needed unless (
                  kdb:needed{app_kubernetes_io_component="shard"}
                  and on (namespace, app_kubernetes_io_instance) sum by (namespace, app_kubernetes_io_instance) (
                    max by (namespace, app_kubernetes_io_instance, kdb_eraft_io_group) (kdb_apply_owned_slots)
                  ) >= 1024
                )
              ) and on (namespace, app_kubernetes_io_instance) (up{app_kubernetes_io_name="eraftkdb"} or last_over_time(kdb:managed[1h]))
            ) unless on (namespace, app_kubernetes_io_instance) kdb:managed
          )

      # If Prometheus has no series of a group, it believes an operator that sees a healthy majority.
      - record: kdb:without_leader
        expr: |
          kdb:needed{app_kubernetes_io_component!="proxy"}
          unless on (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) kdb_raft_is_leader == 1
          unless (
            2 * kdb:members_healthy > kdb:members_wanted
            unless on (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) kdb_raft_is_leader
          )
      - record: kdb:without_proxy
        expr: |
          kdb:needed{app_kubernetes_io_component="proxy"}
          unless on (namespace, app_kubernetes_io_instance) (
            kdb:proxies_ready > 0
            or kdb:not_serving
            or kdb:condition{type="Available", reason="Creating"}
            or (up{app_kubernetes_io_component="proxy"} == 1 unless on (namespace, app_kubernetes_io_instance) kdb:managed)
          )

      # The members that were seen. One that is gone is forgotten when its group is no longer needed, or has all the pods that the
      # operator wants.
      - record: kdb:member_expected
        expr: |
          group by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group, pod) (
            kdb_raft_term
            or (
              kdb:member_expected
              unless on (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (
                count by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (up{app_kubernetes_io_name="eraftkdb"})
                >= kdb:members_wanted
              )
            )
          )
          and on (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) kdb:needed

      - alert: KdbClusterUnavailable
        expr: |
          group by (namespace, app_kubernetes_io_instance) (
            kdb:without_leader{app_kubernetes_io_component="shard"}
            or kdb:without_proxy
            or kdb:condition{type="Available", status="False", reason!~"Creating|Deleting|Hibernated|NoProxies"}
          )
          unless kdb:not_serving
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: clients cannot reach some or all keys."
          description: A shard group has no leader, or no proxy is ready.
          runbook_url: docs/alerts.md#kdbclusterunavailable

      - alert: KdbGroupWithoutLeader
        expr: kdb:without_leader
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: the group {{ $labels.app_kubernetes_io_component }}
            {{ $labels.kdb_eraft_io_group }} has no leader. Start the members that are down; `kdbctl status` names them.
          description: A majority of members must be up. If most volumes of a shard group are gone for good, follow docs/disaster-recovery.md.
          runbook_url: docs/alerts.md#kdbgroupwithoutleader

      - alert: KdbNoProxy
        expr: kdb:without_proxy
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: no proxy is ready, so clients cannot connect."
          description: A proxy is ready when it has the catalog and some shard group answers.
          runbook_url: docs/alerts.md#kdbnoproxy

      - alert: KdbMetaLost
        expr: group by (namespace, app_kubernetes_io_instance) (kdb:condition{reason="MetaLost"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: all volumes of the meta group are lost. Do not restart the proxies."
          description: Running proxies still serve the data. The KDBCluster's message has the command that recovers meta.
          runbook_url: docs/alerts.md#kdbmetalost

      # A roll takes one member after another, and added members need time to catch up. Neither is a fault.
      - alert: KdbQuorumAtRisk
        expr: |
          (
            2 * (kdb:members_healthy - 1) <= kdb:members_wanted
            and kdb:members_healthy < min_over_time(kdb:members_wanted[1h])
            or (
              2 * (sum by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (up{app_kubernetes_io_name="eraftkdb"}) - 1)
              <= count by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (up{app_kubernetes_io_name="eraftkdb"})
              and on (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) up == 0
              unless on (namespace, app_kubernetes_io_instance) kdb:managed
            )
          )
          and kdb:needed{app_kubernetes_io_component!="proxy"}
          unless kdb:without_leader
          unless on (namespace, app_kubernetes_io_instance) (
            kdb:condition{type="Ready", reason=~"Restarting|Creating"}
            unless on (namespace, app_kubernetes_io_instance) kdb:condition{type="Stalled", status="True"}
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: the group {{ $labels.app_kubernetes_io_component }}
            {{ $labels.kdb_eraft_io_group }} stops if one more member fails. Restart none of its members.
          description: Bring back the members that are down, or replace them.
          runbook_url: docs/alerts.md#kdbquorumatrisk

      - alert: KdbRollStuck
        expr: group by (namespace, app_kubernetes_io_instance) (kdb:condition{type="Stalled", status="True", reason="RollStuck"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: a rolling restart has made no progress for 10 minutes."
          description: The condition Stalled names the cause. Fix the cause, or roll the change back.
          runbook_url: docs/alerts.md#kdbrollstuck

      - alert: KdbClusterStalled
        expr: |
          group by (namespace, app_kubernetes_io_instance, reason) (
            kdb:condition{type="Stalled", status="True", reason!~"RollStuck|MetaLost"}
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: the operator needs an administrator ({{ $labels.reason }})."
          description: The message of the condition Stalled says what to do.
          runbook_url: docs/alerts.md#kdbclusterstalled

      # A single replica is the user's choice, and pods that are down have their own alerts.
      - alert: KdbNotFaultTolerant
        expr: |
          group by (namespace, app_kubernetes_io_instance) (
            kdb:condition{type="FaultTolerant", status="False", reason!~"Single.*|.*Unavailable"}
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }} would not survive the loss of one node or zone."
          description: The message of the condition FaultTolerant names the group and the place.
          runbook_url: docs/alerts.md#kdbnotfaulttolerant

      - alert: KdbImportSourcePaused
        expr: |
          group by (namespace, app_kubernetes_io_instance) (kdb:condition{type="SourcePaused", status!="False"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: the cutover of a live migration has not ended."
          description: Clients that still use the source cannot write. Move the clients, and set spec.import.step to Done.
          runbook_url: docs/alerts.md#kdbimportsourcepaused

      # Every meta server has the series. The range keeps the week running while all of them restart.
      - alert: KdbUpgradeNotFinalized
        expr: max by (namespace, app_kubernetes_io_instance) (max_over_time(kdb_meta_upgrade_rollback_possible[1h])) == 1
        for: 7d
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: an upgrade has waited a week for its finalization.
            `kdbctl upgrade status` shows the cause.
          description: Finalize the upgrade, or roll it back.
          runbook_url: docs/alerts.md#kdbupgradenotfinalized

      # A replayer ends at the promotion. Until then, KdbStandbyBehind covers it.
      - alert: KdbServerDown
        expr: up{app_kubernetes_io_name="eraftkdb", app_kubernetes_io_component!="standby"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} does not answer. Look at its log."
          description: If its machine or its data is lost, the member must be replaced.
          runbook_url: docs/alerts.md#kdbserverdown

      # Without the operator, a removed member looks like a lost one. So the alert ends after a day.
      - alert: KdbMemberMissing
        expr: |
          kdb:member_expected
          unless on (namespace, pod) up
          and on (namespace, pod) last_over_time(kdb_raft_term[1d])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} is gone. Find out why it does not start, for example with `kubectl describe pod`."
          description: If its machine or its data is lost, the member must be replaced.
          runbook_url: docs/alerts.md#kdbmembermissing

      # Members are scraped at different times, so a member is compared with an earlier commit index of its group.
      - alert: KdbMemberLags
        expr: |
          max by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group, pod) (kdb_raft_applied_index)
          < on (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) group_left ()
          max by (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) (kdb_raft_commit_index offset 2m)
          and on (namespace, app_kubernetes_io_instance, app_kubernetes_io_component, kdb_eraft_io_group) kdb:needed
          unless on (namespace, pod) (kdb_quarantined > 0 or rate(kdb_snapshot_fetched_bytes_total[5m]) > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} is more than two minutes behind its group. Check its disk, CPU and network."
          description: The member cannot take over quickly if the leader fails.
          runbook_url: docs/alerts.md#kdbmemberlags

      # A member can also install each snapshot, and then find that the log after it is gone.
      - alert: KdbSnapshotRepeats
        expr: |
          max by (namespace, app_kubernetes_io_instance, pod) (kdb_snapshot_attempts >= 3 or increase(kdb_snapshots_installed_total[1h]) >= 3)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} has tried three snapshots or more to catch up. Its log says why."
          description: The group has one replica less meanwhile. If the snapshot does not fit beside the old data, replace the member.
          runbook_url: docs/alerts.md#kdbsnapshotrepeats

      - alert: KdbMemoryNearLimit
        expr: kdb_memory_resident_bytes / kdb_memory_limit_bytes > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its memory limit. Raise the limit."
          description: At the limit, the kernel kills the server.
          runbook_url: docs/alerts.md#kdbmemorynearlimit

      - alert: KdbReplicaQuarantined
        expr: kdb_quarantined > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The data of {{ $labels.pod }} is corrupt. Check its disk."
          description: Leave the quarantined server running. The operator replaces the member; on Linux, run `kdbctl member replace`.
          runbook_url: docs/alerts.md#kdbreplicaquarantined

      - alert: KdbMemberLostLogEntries
        expr: kdb_raft_suspect_peers > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            A member of the group that {{ $labels.pod }} leads lost log entries that it had acknowledged.
            Check its disk, and replace the member; `kdbctl status` names it.
          description: The member no longer counts towards a majority.
          runbook_url: docs/alerts.md#kdbmemberlostlogentries

      - alert: KdbReplicasDiffer
        expr: |
          increase(kdb_hash_checks_undecided_total[1d]) > 0
          and on (namespace, app_kubernetes_io_instance) up
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            Replicas of the group that {{ $labels.pod }} leads differ, and no majority agrees.
            Check the disks, and keep all data directories.
          description: The database cannot tell which replica is correct.
          runbook_url: docs/alerts.md#kdbreplicasdiffer

      - alert: KdbResultsDiffer
        expr: |
          min by (namespace, app_kubernetes_io_instance, kdb_eraft_io_group) (max_over_time(kdb_digest_first_suspect_index[1d]) > 0)
          and on (namespace, app_kubernetes_io_instance) up
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: replicas of group {{ $labels.kdb_eraft_io_group }} gave different results,
            at log entry {{ $value | printf "%.0f" }} or later. Keep all data directories and logs.
          description: If a majority agrees, the member that differs is quarantined. Otherwise all members keep running.
          runbook_url: docs/alerts.md#kdbresultsdiffer

      - alert: KdbDiskFillingUp
        expr: kdb_disk_level == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.pod }} is filling up. Free some space, or grow its volume."
          description: At 92 % (disk-full), writes that grow data are refused.
          runbook_url: docs/alerts.md#kdbdiskfillingup

      - alert: KdbDiskFull
        expr: kdb_disk_level > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.pod }} is full. Free some space, or grow its volume."
          description: Writes are refused if most members of the group have no space.
          runbook_url: docs/alerts.md#kdbdiskfull

      - alert: KdbVolumesCannotGrow
        expr: |
          group by (namespace, app_kubernetes_io_instance, reason) (
            kdb:condition{type="RoomToGrow", reason=~"AtMaximum|VolumeNotGrown|GrowingVolumes"}
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: volumes do not grow any further ({{ $labels.reason }})."
          description: The message of the condition RoomToGrow says what to do.
          runbook_url: docs/alerts.md#kdbvolumescannotgrow

      # Only the leader of a database's group has figures. The alerts have no pod, so they go on across a fail-over or a move.
      - alert: KdbDatabaseNearlyFull
        expr: |
          max by (namespace, app_kubernetes_io_instance, database) (
            kdb_database_used_bytes / (kdb_database_limit_bytes > 0) unless kdb_database_evicts == 1
          ) > 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Database {{ $labels.database }} is at {{ $value | humanizePercentage }} of its limit. Delete keys, or raise the limit."
          description: At the limit, commands that grow this database are refused.
          runbook_url: docs/alerts.md#kdbdatabasenearlyfull

      - alert: KdbDatabaseFull
        expr: max by (namespace, app_kubernetes_io_instance, database) (kdb_database_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Database {{ $labels.database }} is full and refuses writes. Raise its limit."
          description: Reads, deletions and the other databases still work.
          runbook_url: docs/alerts.md#kdbdatabasefull

      - alert: KdbEventsLost
        expr: max by (namespace, app_kubernetes_io_instance, database) (increase(kdb_keyspace_stream_lost_total[15m])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The event stream of database {{ $labels.database }} has lost events. Check its consumers."
          description: Consumers have fallen too far behind, or the stream's key holds another type.
          runbook_url: docs/alerts.md#kdbeventslost

      - alert: KdbDiskSlow
        expr: |
          increase(kdb_raft_fsync_stalls_total[10m]) > 0
          and on (namespace, app_kubernetes_io_instance) up
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Syncs of {{ $labels.pod }} take longer than a second. Check its disk."
          description: A leader with such a disk steps down if its followers are quicker.
          runbook_url: docs/alerts.md#kdbdiskslow

      - alert: KdbMemberSick
        # A sickness may come and go, and "cut off" lasts only a minute.
        expr: |
          (avg_over_time(kdb_raft_sick[5m]) > 0.25 or max_over_time(kdb_raft_sick{reason="cut off"}[5m]) == 1)
          and on (namespace, app_kubernetes_io_instance) up
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} is {{ $labels.reason }}. Check its disk, CPU and network."
          description: The member leads only while no healthy member can. kdbctl status gives the cause.
          runbook_url: docs/alerts.md#kdbmembersick

      - alert: KdbClocksDiffer
        expr: kdb_clock_skew_seconds > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A clock in the group that {{ $labels.pod }} leads is off. Check time synchronization on its machines."
          description: Keys may expire late or early if most clocks are wrong.
          runbook_url: docs/alerts.md#kdbclocksdiffer

      - alert: KdbClockAhead
        expr: kdb_log_time_ahead_seconds > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Most clocks of the group that {{ $labels.pod }} leads were ahead.
            Check time synchronization on its machines.
          description: Keys may have expired early.
          runbook_url: docs/alerts.md#kdbclockahead

      # Slots change owner in portions, so one large slot may take long. Data that is sent counts as progress, unless attempts fail.
      - alert: KdbMoveStuck
        expr: |
          max by (namespace, app_kubernetes_io_instance) (kdb_meta_move_slots_left) > 0
          unless sum by (namespace, app_kubernetes_io_instance) (increase(kdb_move_slots_total[5m])) > 0
          unless (
            sum by (namespace, app_kubernetes_io_instance) (increase(kdb_move_progress_bytes_total[5m])) > 0
            unless sum by (namespace, app_kubernetes_io_instance) (increase(kdb_move_attempts_given_up_total[5m])) > 0
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: a slot migration is stuck. `kdbctl moves` shows the cause.
          description: Remove the cause, or cancel the migration.
          runbook_url: docs/alerts.md#kdbmovestuck

      # A loan lasts milliseconds, and a leader settles that of a dead proxy within two seconds.
      - alert: KdbLoanStuck
        expr: kdb_loans_oldest_seconds > 10
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            The group that {{ $labels.pod }} leads has keys locked by a stuck cross-shard transaction.
          description: Commands on these keys time out. Check that the other groups have leaders.
          runbook_url: docs/alerts.md#kdbloanstuck

      # A group without slots gets no CONFIG SET, so its hold is never released.
      - alert: KdbExpiryHoldEnds
        expr: |
          min by (namespace, app_kubernetes_io_instance) (
            kdb_expiry_hold_end_timestamp_seconds > time() and kdb_apply_owned_slots > 0
          ) - time() < 1800
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: the expiry pause ends within 30 minutes. Extend or release the pause."
          description: If an import is still running, keys that its source has renewed will be lost.
          runbook_url: docs/alerts.md#kdbexpiryholdends

      - alert: KdbCommandsFail
        expr: |
          sum by (namespace, app_kubernetes_io_instance, pod) (rate(kdb_proxy_errors_total[5m])) > 0
          and on (namespace, app_kubernetes_io_instance) up
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Clients of {{ $labels.pod }} get -TIMEOUT or -UNKNOWN. `kdbctl status` shows whether a group has no leader.
          description: After -UNKNOWN, a write may have been executed.
          runbook_url: docs/alerts.md#kdbcommandsfail

      - alert: KdbClientsRefused
        expr: |
          increase(kdb_proxy_connections_rejected_total[5m]) > 0
          and on (namespace, app_kubernetes_io_instance) up
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} refuses clients, because max-clients is reached. Raise max-clients, or start more proxies."
          description: Clients that are connected are served.
          runbook_url: docs/alerts.md#kdbclientsrefused

      # Open connections outlive their certificates, so nothing else shows an expiry in time. The operator also sees its own certificate.
      - alert: KdbCertificateExpires
        expr: |
          min by (namespace, app_kubernetes_io_instance) (
            kdb_tls_renewal_due_timestamp_seconds
            or label_replace(label_replace(kdb_cluster_certificate_renewal_due_timestamp_seconds,
              "namespace", "$1", "cluster_namespace", "(.*)"), "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)")
          ) < time()
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: a certificate expires soon. Renew it."
          description: Once the certificate expires, new connections fail.
          runbook_url: docs/alerts.md#kdbcertificateexpires

      - alert: KdbCertificateNotLoaded
        expr: kdb_tls_reload_failing == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} cannot load its new certificate. Its log names the file and the cause."
          description: The server keeps using the old certificate, but would fail to restart.
          runbook_url: docs/alerts.md#kdbcertificatenotloaded

      - alert: KdbBackupTooOld
        expr: kdb:backup_overdue{of="backup"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: there is no full backup within spec.backup.maxAge."
          description: The message of the condition BackupHealthy says why.
          runbook_url: docs/alerts.md#kdbbackuptooold

      - alert: KdbArchiveBehind
        expr: kdb:backup_overdue{of="archive"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: the archive is more than five minutes behind."
          description: Newer writes cannot be restored.
          runbook_url: docs/alerts.md#kdbarchivebehind

      - alert: KdbBackupNotVerified
        expr: kdb:backup_overdue{of="verification"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: no backup was verified within spec.backup.maxVerifyAge."
          description: The message of the condition BackupHealthy says why.
          runbook_url: docs/alerts.md#kdbbackupnotverified

      - alert: KdbBackupFails
        expr: |
          group by (namespace, app_kubernetes_io_instance, reason) (
            kdb:condition{type="BackupHealthy", status="False", reason!~"Creating|NoBackup|BackupTooOld|ArchiveBehind|NotVerified"}
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: backups do not work ({{ $labels.reason }})."
          description: The message of the condition BackupHealthy has the error.
          runbook_url: docs/alerts.md#kdbbackupfails

      # An archiver often finds a gap at its start, before the first scrape. Then its counter shows no increase.
      - alert: KdbArchiveGap
        expr: |
          group by (namespace, app_kubernetes_io_instance) (
            label_replace(label_replace(kdb_cluster_backup_archive_gaps > 0 unless kdb_cluster_backup_archive_gaps <= kdb_cluster_backup_archive_gaps offset 1h,
              "namespace", "$1", "cluster_namespace", "(.*)"), "app_kubernetes_io_instance", "$1", "cluster_name", "(.*)")
            or increase(kdb_backup_archive_gaps_total[1h]) > 0
            or (kdb_backup_archive_gaps_total > 0 and time() - process_start_time_seconds < 3600)
          )
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app_kubernetes_io_instance }}: the archive has a gap."
          description: The times in the gap cannot be restored. The archiver takes a new full backup on its own.
          runbook_url: docs/alerts.md#kdbarchivegap

      # The age is taken at the scrape, so rare scrapes do not add to it. The time is 0 during a fill, when no promotion is possible.
      # If Prometheus has no target of the cluster, it believes the operator.
      - alert: KdbStandbyBehind
        expr: |
          kdb:standby
          unless on (namespace, app_kubernetes_io_instance) (
            timestamp(kdb_standby_timestamp_seconds) - kdb_standby_timestamp_seconds <= 60
            or (
              kdb:condition{type="Standby", status="True"}
              unless on (namespace, app_kubernetes_io_instance) up{app_kubernetes_io_name="eraftkdb"}
            )
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.app_kubernetes_io_instance }}: the standby is over a minute behind, or its replayer is down.
            `kdbctl status` shows the cause.
          description: A failover would lose the newer writes. During its first fill, the standby cannot be promoted.
          runbook_url: docs/alerts.md#kdbstandbybehind

      # The second part finds pods (their targets have the label `container`) whose operator was not seen for a day, or never.
      - alert: KdbOperatorAbsent
        expr: |
          group by (namespace) (last_over_time(kdb_operator_leading[1d])) unless on (namespace) kdb_operator_leading == 1
          or (group(up{app_kubernetes_io_name="eraftkdb", container!=""}) unless on () last_over_time(kdb_operator_leading[1d]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No operator is running, or Prometheus does not scrape the operator.
          description: The databases keep serving, but nothing is repaired or changed.
          runbook_url: docs/alerts.md#kdboperatorabsent

      - alert: KdbOperatorWatchesFail
        expr: max by (namespace) (kdb_operator_failing_watches) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The operator in {{ $labels.namespace }} cannot watch some objects. Look at its log.
          description: The operator misses changes to the clusters that these objects belong to.
          runbook_url: docs/alerts.md#kdboperatorwatchesfail
