// All mutants: bugs that somebody could write, and the simulation that must find each.
#pragma once

#include <string_view>

namespace kdb::sim {

enum class Finder {
  kCluster,  // pkg/testing/sim
  kCore,     // of pkg/raft alone, which does in a second what a cluster meets in a day
  kLease,    // pkg/raft with clocks: lease_simulation_test.cc
  kLog,      // pkg/testing/determinism
  // One unit test, which `found_by` names: for a rule that a cluster rarely needs, that only adds
  // speed, or that needs sockets.
  kBackupTest,
  kKvTest,
  kServerTest,
  kMemberTest,
  kNetTest,
  kProxyTest,
  kRoundsTest,
  kRoutingTest,
  kRpcTest,
  kRaftTest,
  kSnapshotTest,
  kSimTest,
  kNodeTest,  // pkg/testing/raftnode_*_test.cc
};

struct Mutant {
  std::string_view name;  // as in KDB_MUTANT
  std::string_view breaks;
  Finder finder;
  int seeds;                  // within which it is found
  std::string_view found_by;  // regular expression: what a check that is about it says
  // Of the cluster, whatever the seeds draw: for a race that few scenarios come near.
  std::string_view settings = {};
};

inline constexpr std::string_view kBusyMoves =
    "moves=1 shards=2 move-gap=200ms upgrades=0 quiet=0 think=5ms faults=transfer";
inline constexpr std::string_view kAmbushedMoves =
    "moves=1 shards=2 move-gap=200ms upgrades=0 quiet=0 gap=150ms faults=ambush";
inline constexpr std::string_view kShortLogs =
    "faults=lost-disk gap=500ms quiet=0 segment=1048576 flush-log=33554432 log-keep=67108864";
inline constexpr std::string_view kUnnoticedEnd =
    "does not notice that its log lost its end|starts with a log up to";
inline constexpr std::string_view kQueues = "queues=1 quiet=0";
inline constexpr std::string_view kDeliveries =
    "deliveries=1 flushes=0 quiet=0 upgrades=0 queues=0 drawn=0 lulls=0 bank=0 shards=1 moves=0 "
    "proxies=2 think=10ms deadline=700ms gap=500ms calls=500 faults=power-off,partition,freeze";
inline constexpr std::string_view kShortLeases =
    "copies=1 step-work=700 at-once=2 lease-ms=3 page-bytes=48 upgrades=0 quiet=0 think=5ms";
inline constexpr std::string_view kBusyBackups =
    "backups=1 moves=1 shards=2 move-gap=200ms upgrades=0 quiet=0 think=5ms faults=transfer";
inline constexpr std::string_view kBank =
    "bank=1 shards=3 moves=0 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 quiet=0 "
    "proxies=2 think=20ms page-bytes=48 expire-every=100ms time=3s calls=500 faults=transfer";
inline constexpr std::string_view kBankWithConditions =
    "bank=1 shards=3 moves=0 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 quiet=0 "
    "proxies=2 think=20ms page-bytes=48 expire-every=100ms time=3s calls=500 faults=transfer "
    "conditions=1";
inline constexpr std::string_view kMovingBank =
    "bank=1 shards=3 moves=1 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 quiet=0 "
    "proxies=2 think=20ms move-gap=200ms gap=150ms faults=proxy";
inline constexpr std::string_view kTroubledBank =
    "bank=1 shards=2 moves=0 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 quiet=0 "
    "proxies=2 think=20ms deadline=10s silence=500ms silence-every=200ms gap=500ms "
    "faults=partition,freeze,break-links";
inline constexpr std::string_view kBankBackups =
    "backups=1 bank=1 shards=2 moves=0 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 "
    "quiet=0 proxies=2 think=20ms log-hold=1073741824 time=6s calls=500 faults=transfer";
inline constexpr std::string_view kPipelines =
    "order=1 bank=1 shards=3 moves=0 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 "
    "quiet=0 proxies=2 think=10ms batch-ops=512 deadline=10s delay=500us apply-delay=200us "
    "own-settings=0 time=4s calls=500 faults=transfer";
inline constexpr std::string_view kStrictPipelines =
    "order=1 bank=1 shards=3 moves=0 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 "
    "quiet=0 proxies=2 think=10ms batch-ops=512 deadline=10s delay=500us apply-delay=200us "
    "own-settings=0 time=4s calls=500 faults=transfer strict-order=1";
inline constexpr std::string_view kOldData =
    "upgrades=1 old-level=14 shards=3 proxies=2 moves=0 flushes=0 queues=0 drawn=0 lulls=0 "
    "copies=0 bank=0 quiet=0 think=5ms deadline=3s time=4s calls=500 faults=transfer";
inline constexpr std::string_view kCalmRescue = "rescue=1 lost-groups=1 backups=0 faults=transfer";
inline constexpr std::string_view kReturns = "rescue=1 returns=1 moves=0 backups=0 servers=3";
inline constexpr std::string_view kRescueAtHandOver =
    "rescue=1 lost-groups=1 backups=0 faults=transfer servers=3 moves=1 move-gap=200ms "
    "loss=handed-over";
// On a slow network, a commit index or a return is often under way when the group is lost.
inline constexpr std::string_view kRescueWithTail =
    "rescue=1 lost-groups=1 backups=0 faults=transfer servers=3 moves=0 shards=2 spare-servers=0 "
    "own-settings=0 apply-delay=200us delay=5ms think=10ms loss=any-time";
inline constexpr std::string_view kRescueOfLender =
    "rescue=1 lost-groups=1 backups=0 faults=transfer servers=3 moves=0 shards=2 spare-servers=0 "
    "own-settings=0 apply-delay=200us delay=5ms think=10ms loss=lent";
inline constexpr std::string_view kBrokenBank =
    "accounts with the sum|of its . entries|not in its history|not strictly serializable|a shelf";

inline constexpr Mutant kMutants[] = {
    // Votes and terms.
    {"vote_before_sync", "a voter forgets its vote in a power failure, and gives another",
     Finder::kCore, 1000, "election safety"},
    {"no_pre_vote", "a member that cannot win deposes the leader by its newer term",
     Finder::kCluster, 100, "pre-vote"},
    {"pre_vote_is_a_vote", "a promise to vote that comes late counts as the vote itself",
     Finder::kCluster, 100, "election safety"},
    {"longer_log_wins", "the longer log wins the election, not the one that ends in the newer term",
     Finder::kCluster, 800, "leader completeness"},

    // Replication and commitment.
    {"ack_before_sync", "an acknowledged entry is not on the disk yet: a power failure loses it",
     Finder::kCluster, 100, "acknowledged entry|leader completeness"},
    {"leader_counts_before_sync",
     "the leader counts itself for entries that its own disk does not have yet", Finder::kCore, 500,
     "leader completeness"},
    {"old_append_cuts_log", "an append that was overtaken cuts off what came after it",
     Finder::kCore, 300, "leader completeness|acknowledged entry"},
    {"commit_old_term_by_counting",
     "an entry of an older term counts as committed, and is superseded", Finder::kCore, 1000,
     "leader completeness|is committed"},
    {"apply_before_sync", "the state gets ahead of the log, which then lacks what was applied",
     Finder::kCluster, 150, "below the applied index"},

    // Reads.
    {"read_without_quorum", "a leader answers reads although others may have deposed it",
     Finder::kCore, 3000, "stale read"},
    {"read_before_own_commit", "a new leader answers reads before it knows what is committed",
     Finder::kCluster, 500, "not linearizable"},
    {"early_read_counts_always",
     "a read keeps what it saw while its read point was being confirmed", Finder::kCluster, 100,
     "not linearizable"},

    // Leases.
    {"lease_without_margin", "a leader with a slow clock reads after its followers' promises ended",
     Finder::kLease, 100, "stale read"},
    {"lease_counts_from_answer", "an answer that was long under way gives a whole lease",
     Finder::kLease, 100, "stale read"},
    {"lease_before_own_commit", "a new leader reads by lease before it knows what is committed",
     Finder::kLease, 100, "stale read"},
    {"learner_gives_lease", "the promise of a learner counts towards the majority", Finder::kLease,
     100, "stale read"},
    {"promise_allows_vote", "a follower votes during its promise", Finder::kLease, 100,
     "stale read"},
    {"promise_allows_campaign", "a follower votes for itself during its promise", Finder::kLease,
     100, "stale read"},
    {"restart_forgets_promise", "a follower votes right after a restart", Finder::kLease, 100,
     "stale read"},
    {"transfer_keeps_lease", "a leader reads by promises that its transfer has ended",
     Finder::kLease, 100, "stale read"},
    {"any_transfer_ends_promise", "a transfer that was given up breaks the next lease",
     Finder::kLease, 100, "stale read"},

    // Members.
    {"learner_counts", "what a learner has counts towards the majority", Finder::kCore, 2000,
     "leader completeness"},
    {"new_majority_suffices", "during a change the majority of the old members is not asked",
     Finder::kCore, 1000, "leader completeness|election safety"},
    {"two_changes_at_once", "a change of members begins before the one before is over",
     Finder::kCluster, 150, "logs a change of members"},
    {"change_not_announced",
     "a change is in force while a power failure can make the others forget that it is committed",
     Finder::kRaftTest, 1, "Scenario/GoldenTest.Matches/change_outlives_power"},
    {"promote_stale_learner", "a learner votes before it has what the group had when it came",
     Finder::kCluster, 150, "is to vote with a log up to"},
    {"wiped_directory_keeps_uuid",
     "an emptied directory at the old address passes for the member that knew its log and vote",
     Finder::kCluster, 300, "starts with a log up to 0"},

    // The log, snapshots and what a restart finds.
    {"recovered_tail_not_synced",
     "a log that a killed process left in the page cache counts as durable", Finder::kCluster, 100,
     "was durable"},
    {"lost_blocks_unnoticed", "a member votes although the last blocks of its log read as zeros",
     Finder::kCluster, 20, kUnnoticedEnd, kShortLogs},
    {"lost_segment_unnoticed", "a member votes although its newest segment is gone",
     Finder::kCluster, 20, kUnnoticedEnd, kShortLogs},
    {"end_noted_only_at_start", "a member does not notice a loss of what it wrote since its start",
     Finder::kCluster, 20, kUnnoticedEnd, kShortLogs},
    {"noted_end_of_any_segment", "a whole log is refused after a crash in a new segment",
     Finder::kCluster, 20, "the end of the raft log is lost",
     "faults=power-off,kill gap=500ms quiet=0 segment=16384"},
    {"superseded_tail_survives", "what a new leader superseded is back after a restart",
     Finder::kCluster, 800, "leader completeness|log matching|the segment follows entry"},
    {"flush_runs_ahead", "a flush keeps a newer applied index than the records that it writes",
     Finder::kCluster, 100, "another state than others"},
    {"scan_misses_memory", "who walks over keys misses those that only memory has",
     Finder::kCluster, 100, "another state than others"},
    {"merge_drops_deletions", "who walks over keys meets those that memory knows to be deleted",
     Finder::kCluster, 100, "another state than others"},
    {"lookups_outlive_their_entry",
     "a restart takes what one entry found out about a key for true of later entries",
     Finder::kCluster, 100, "another state than others"},
    {"cache_keeps_deleted_value", "the value cache keeps a key that the engine has deleted",
     Finder::kCluster, 100, "another state than others"},
    {"log_cut_before_flush", "the log is cut before the state machine has flushed what was in it",
     Finder::kCluster, 300, "entries between them are missing"},
    {"snapshot_over_newer_log",
     "a snapshot that was fetched takes the place of a log that has got further since",
     Finder::kCluster, 800,
     "starts with a log up to|had acknowledged|this member acknowledged entry",
     "segment=16384 flush-log=4096 log-keep=0 log-step=1 log-hold=16384 gap=150ms "
     "faults=partition,one-way,transfer,stop,slow-disk,break-links,weather"},
    {"snapshot_keeps_changed_file", "a snapshot takes an older file of the same name and size",
     Finder::kSnapshotTest, 1, "KeptFilesTest.OnlyUnchangedFilesStay"},
    {"snapshot_trusts_kept_file", "a file from before a restart is installed unread",
     Finder::kSnapshotTest, 1, "KeptFilesTest.FilesOfAnEarlierProcessAreVerified"},
    {"sessions_only_in_memory",
     "a replica that starts, on its own state or a snapshot, knows no session", Finder::kCluster,
     100, "another state than others"},

    // Time.
    {"log_time_goes_back", "a new leader's stamp, behind the last one's, turns log time back",
     Finder::kCluster, 100, "log time went back", "faults=clock,transfer,kill gap=150ms"},
    {"fast_clock_moves_log_time", "log time follows the fastest clock: keys expire too early",
     Finder::kCluster, 100, "ahead of what 2 clocks said"},
    {"brief_jump_counts", "log time follows clocks that most members have wrong for a moment",
     Finder::kCluster, 200, "ahead of what 2 clocks said"},
    {"credit_ignores_anchors", "one slow clock holds a new leader back, and a step follows later",
     Finder::kKvTest, 1, "CreditTest.OneWrongClockChangesNothing"},
    {"old_anchor_is_proven", "an anchor from before the last entry jumps over newer TTLs",
     Finder::kKvTest, 1, "CreditTest.AnAnchorThatIsOlderThanTheLogProvesNothing"},
    {"one_estimate_makes_credit", "one member's unproven answer decides a new leader's time",
     Finder::kKvTest, 1, "CreditTest.WithoutProofAMajorityMustHaveReachedTheTime"},
    {"credit_passes_clocks", "a gap that was measured wrongly takes log time past all clocks",
     Finder::kKvTest, 1, "CreditTest.NoCreditPassesTheClocks"},
    {"small_lag_is_stepped", "the time that a failover has lost is taken from running TTLs",
     Finder::kKvTest, 1, "CreditTest.ASmallLagIsSlewedAndALargeOneIsStepped"},
    {"lag_grows", "a drifting leader falls behind, and a returning member shortens TTLs",
     Finder::kKvTest, 1, "LogClockTest.ALeaderWhoseClocksDriftBuildsUpNoLagWhileAMemberIsDown"},
    {"anchor_spans_reboot", "the uptimes of two boots measure the gap", Finder::kServerTest, 1,
     "AnchorTest.AfterARebootTheWallClocksDifferenceCounts"},
    {"reboot_trusts_wall_clock", "a constant error of a rebooted member's clock counts",
     Finder::kServerTest, 1, "AnchorTest.AfterARebootTheWallClocksDifferenceCounts"},
    {"late_message_sets_anchor_back", "a delayed heartbeat makes the next leader's time lag",
     Finder::kServerTest, 1, "AnchorTest.ALateMessageCostsLittleOfItsDelay"},
    {"doubtful_time_gives_anchors", "a failover turns a doubtful log time into a proven one",
     Finder::kServerTest, 1, "AnchorKeeperTest.ALeaderInDoubtWarnsAndGivesNoAnchors"},
    {"expire_by_local_clock", "a key is gone by the leader's clock, and back with the next leader",
     Finder::kCluster, 1500, "key t[0-9]+: not linearizable",
     "quiet=1 moves=0 queues=0 drawn=0 lulls=0 faults=clock,transfer,kill gap=150ms think=5ms "
     "expire-every=5s"},
    {"execute_late", "a command takes effect long after its client was told that its time was over",
     Finder::kCluster, 100, "late write",
     "deadline=700ms moves=0 queues=0 drawn=0 lulls=0 backups=0 gap=300ms "
     "faults=freeze,one-way,partition,break-links"},

    // The same log gives the same state.
    {"expiry_step_inherits_count",
     "an expiry step goes on with the last batch's count, which a restart loses", Finder::kLog, 2,
     "has another (result|rev|digest|state)"},
    {"expiry_step_uses_op_memory",
     "an expiry step stops at the local op-memory, which the replay of an archive lacks",
     Finder::kLog, 2, "has another (result|rev|digest|state)"},
    {"record_counts_once_per_round",
     "a record counts once in an apply round, so a follower that lags counts less", Finder::kLog, 2,
     "has another (result|rev|digest|state)"},

    // Transactions and scripts.
    {"half_a_transaction", "the second half of some transactions is answered, not executed",
     Finder::kCluster, 100, "whose sum is not 0"},
    {"new_leader_forgets_watches",
     "a new leader does not know what clients watched before, and executes their transactions",
     Finder::kCluster, 1000, "whose sum is not 0"},
    {"try_overtakes_write", "a script is tried as a read before its client's earlier write is done",
     Finder::kCluster, 100, "not linearizable", "upgrades=0 quiet=0 pipeline=8"},
    {"read_overtakes_failed_try", "a read misses what its client's earlier script then writes",
     Finder::kCluster, 100, "not linearizable", "upgrades=0 quiet=0 pipeline=8"},
    {"script_reads_machine_clock", "a script's time is that of the machine that executes it",
     Finder::kCluster, 100, "another state than others"},
    {"script_time_repeats", "the scripts of one millisecond read the same TIME", Finder::kCluster,
     10, "TIME does not rise", kBank},
    {"read_only_time_is_not_stored", "EVAL_RO reads a TIME that a later script reads again",
     Finder::kCluster, 20, "TIME does not rise", kBank},
    {"run_drops_script_time",
     "a cross-shard script reads an earlier TIME than its lender has given", Finder::kKvTest, 1,
     "RisingTimeTest.ARunFollowsItsLenders"},
    {"return_drops_script_time", "a lender's TIME falls behind that of a cross-shard script",
     Finder::kKvTest, 1, "RisingTimeTest.LendersFollowTheirRun"},
    {"move_drops_script_time", "TIME goes back for the keys of a slot that has moved",
     Finder::kKvTest, 1, "RisingTimeMoveTest.TheTargetFollowsTheSource"},

    // Moves.
    {"hand_over_before_seal", "slots are handed over before the target has all their records",
     Finder::kCluster, 300, "with other data than|counts .* keys", kAmbushedMoves},
    {"last_pass_before_freeze_visible", "the last pass misses the writes just before the freeze",
     Finder::kCluster, 300, "with other data than|counts .* keys|not linearizable", kBusyMoves},
    {"change_behind_cursor_dropped",
     "a write to the copied part of a slot never reaches the target", Finder::kServerTest, 1,
     "BusyMoveTest.ASlotIsCopiedOnceAndOnlyItsWritersAreSlowed"},
    {"purge_before_own", "the source deletes slots that the target does not own yet",
     Finder::kCluster, 100, "before another group owns it", kBusyMoves},
    {"old_attempt_accepted", "a deposed leader's records replace newer ones at the target",
     Finder::kCluster, 300, "goes back from|with other data than|counts .* keys", kAmbushedMoves},
    {"rev_not_lifted", "the target gives a key a version that a client has watched before",
     Finder::kCluster, 100, "ahead of its group", kBusyMoves},
    {"all_groups_without_slots",
     "a command for all groups misses a slot that moves, or covers it twice", Finder::kCluster, 100,
     "(DBSIZE|KEYS) (finds|shows)|NOSCRIPT", kBusyMoves},

    // Collections and blocked clients.
    {"empty_page_stays", "a page that has lost its last element is not deleted", Finder::kCluster,
     50, "has one without an owner", kQueues},
    {"no_try_after_registering",
     "a waiter misses an element that comes before the leader knows of its key", Finder::kCluster,
     100, "sleeps beside an element", kQueues},
    {"late_element_dropped", "an element that was popped for a client that has left is lost",
     Finder::kCluster, 50, "elements were lost", kQueues},
    {"put_back_gives_up", "a put-back that has timed out is not sent again", Finder::kCluster, 50,
     "has not put one back",
     "queues=1 quiet=0 upgrades=0 drawn=0 lulls=0 bank=0 moves=0 flushes=0 copies=0 shards=1 "
     "proxies=2 think=5ms batch-ops=1 deadline=300ms gap=150ms time=12s "
     "faults=slow-disk,weather,transfer"},
    {"awaited_keys_unmarked", "a later command takes an element from a blocked client",
     Finder::kCluster, 20, "has missed a push", kQueues},

    // Consumer groups.
    {"group_keeps_position", "XREADGROUP does not move its group past the entries that it delivers",
     Finder::kCluster, 5, "delivered as new twice", kDeliveries},
    {"delivery_is_not_pending", "an entry is lost if its reply is", Finder::kCluster, 5,
     "is not pending before XACK", kDeliveries},
    {"message_is_not_remembered", "a retry of XADD with IDMP adds a second entry", Finder::kKvTest,
     1, "MoveTest.ProducersAndTheirDefaultsGoAlong"},
    {"group_read_is_never_unknown", "an XREADGROUP that a failover cuts off claims not to have run",
     Finder::kCluster, 50, "no read can have taken it", kDeliveries},

    // Event streams.
    {"events_only_on_leader", "followers do not append events to the stream", Finder::kSimTest, 1,
     "EventRunTest.TheStreamHasEachChangeOnceUnderFaultsMovesAndRestores"},

    // Copies in steps.
    {"copy_ignores_changed_source", "a copy mixes pages from before and after a write",
     Finder::kCluster, 50, "the copied set|is missing or damaged|lacks a page", kShortLeases},
    {"lapsed_copy_keeps_pages", "the pages of a copy that nobody continues are never deleted",
     Finder::kCluster, 50, "has one without an owner", kShortLeases},

    // Backups.
    {"mark_without_hold", "a backup has a write, but lacks an earlier one of another group",
     Finder::kCluster, 50, "slots are of different moments", kBusyBackups},
    {"old_owner_supplies", "a restore takes a moved slot from the group that has handed it over",
     Finder::kCluster, 50, "never had during the mark", kBusyBackups},
    {"backup_is_not_noted", "INFO shows an older backup than the newest", Finder::kCluster, 10,
     "a backup that the catalog does not count", kBusyBackups},
    {"restore_drops_decisions", "a restore has the home's half of a transaction, but not the rest",
     Finder::kCluster, 20, kBrokenBank, kBankBackups},
    {"standby_restart_loses_notes",
     "a standby lacks the changes that a killed replayer had to send", Finder::kBackupTest, 1,
     "StandbyTest.SendsTheChangesOfAKilledRun"},
    {"promotion_skips_decisions", "a promoted standby has half of a cross-shard transaction",
     Finder::kBackupTest, 1, "StandbyTest.CompletesAnOpenTransaction"},
    {"loose_mark_ignores_steps", "a mark of the archive has a run, but not its loan",
     Finder::kCluster, 50, kBrokenBank, kBankBackups},
    {"cut_ignores_loans", "a time between two marks of the archive parts a run from its loan",
     Finder::kCluster, 50, kBrokenBank, kBankBackups},

    // Commands across groups.
    {"read_ignores_loan", "a read sees a lent slot before a committed run has returned it",
     Finder::kKvTest, 1, "LenderTest.ALentSlotRefusesOpsReadsAndUndeclaredKeys"},
    {"write_ignores_loan", "a write changes a locked key, and the return overwrites it",
     Finder::kCluster, 20, "while it was locked", kBank},
    {"expiry_ignores_loan", "a lender deletes an expired key that the home still counts",
     Finder::kCluster, 100, "while it was locked|counts .* keys", kBank},
    {"miss_commits", "a run that lacked a record commits what it made of that", Finder::kCluster,
     20, "of its . entries|accounts with the sum|a shelf|were damaged", kBank},
    {"reads_leftovers", "the home looks for a missed record in its own engine", Finder::kCluster,
     20, "of its . entries|accounts with the sum|a shelf|were damaged", kBank},
    {"run_keeps_borrowed_changes", "the home stores records of slots that it does not own",
     Finder::kCluster, 20, "which is absent", kBank},
    {"run_keeps_rev", "a run gives a borrowed key a version that it had before", Finder::kKvTest, 1,
     "RunTest.ARunLiftsRevButNoLogTime"},
    {"return_keeps_rev", "a lender gives a key a version that a run has given it before",
     Finder::kCluster, 20, "ahead of its group", kBank},
    {"return_keeps_bounds", "only a restarted lender deletes what a return has left to expire",
     Finder::kCluster, 20, "garbage is not collected|another state than others", kBank},
    {"late_run_commits", "a run commits after its lender has heard that it never will",
     Finder::kKvTest, 1, "RunTest.ALenderIsToldToWaitUntilTheDeadline"},
    {"retry_in_doubt", "a proxy aborts and repeats a run that may have committed", Finder::kCluster,
     100, kBrokenBank, kTroubledBank},
    {"frozen_is_lent", "a slot is lent, and changed, after its move has sent the last records",
     Finder::kKvTest, 1, "LenderTest.ItLendsAllSlotsOrNone"},
    {"move_ignores_loan", "a slot with a lock is handed over, so its return is lost",
     Finder::kCluster, 50, "handed over slot .* with a lock|with other data than", kMovingBank},
    {"abort_before_deadline", "a lender hears of an abort while the run can still commit",
     Finder::kKvTest, 1, "RunTest.ALenderIsToldToWaitUntilTheDeadline"},
    {"feed_hides_gap", "subscribers miss messages in a failover, and are not told",
     Finder::kCluster, 20, "reported no gap", "moves=1 shards=2 proxies=2 quiet=0"},
    {"needs_publishes", "a script publishes its messages in each of its runs", Finder::kKvTest, 1,
     "RunTest.OnlyTheRunThatCommitsPublishes"},
    {"home_not_held", "the home's keys change between two runs, so the next needs other keys",
     Finder::kKvTest, 1, "RunTest.ARunWithMissesChangesNothingAndHoldsTheHomesSlots"},
    {"no_claims", "rounds that follow each other keep a slot from an older command",
     Finder::kKvTest, 1, "ClaimTest.TheOldestGoesFirst"},
    {"outcome_sets_counts", "a return overwrites the counts of keys that came beside a locked one",
     Finder::kKvTest, 1, "KeyLockTest.CountsMerge"},
    {"run_aborts_every_watch", "a cross-shard transaction with a WATCH never commits",
     Finder::kCluster, 20, "aborted, but no watched key changed", kBank},
    {"absent_key_aborts", "a transaction that watches an absent key never commits",
     Finder::kCluster, 20, "aborted, but no watched key changed", kBank},
    {"run_ignores_conditions", "a cross-shard transaction ignores the conditions of EXEC",
     Finder::kCluster, 20, "of its . entries|accounts with the sum", kBankWithConditions},
    {"watch_ignores_notes", "any deletion in the slot aborts the WATCH of an absent key",
     Finder::kKvTest, 1, "AbsentWatchTest.ANeighborsDeletionAbortsNothing"},
    {"return_notes_nothing", "WATCH misses a key that a cross-shard transaction has deleted",
     Finder::kKvTest, 1, "AbsentWatchHistoryTest.MissesNoChangeAndAbortsOnlyForACause"},
    {"shared_generation", "a home and its lender give two large values the same chunks",
     Finder::kKvTest, 1, "KeyLockTest.NewValuesOfHomeAndOwnerShareNoRecords"},
    {"first_attempt_waits", "one locked key holds up all commands of a batch", Finder::kRoundsTest,
     1, "KeyRoundTest.AStuckKeyHoldsUpOnlyItsOwnClients"},
    {"forget_before_returns", "a lender that was down aborts a run that has committed",
     Finder::kServerTest, 1, "SettlerTest.AHomeForgetsOnlyWhenEveryLenderHasAnswered"},
    {"last_slot_leaves_decisions", "a home retires with a decision, so its lenders abort the run",
     Finder::kServerTest, 1, "LentMoveTest.AHomeKeepsItsLastSlotUntilItsDecisionsAreDelivered"},

    // Each group keeps its log time.
    {"run_lifts_log_time", "a lender's wrong clock shortens the TTLs of its home", Finder::kKvTest,
     1, "OwnTimeTest.ARunAndItsReturnLiftNoLogTime"},
    {"return_lifts_log_time", "a home's wrong clock shortens the TTLs of its lenders",
     Finder::kKvTest, 1, "OwnTimeTest.ARunAndItsReturnLiftNoLogTime"},
    {"run_hides_by_latest_time", "a run hides a key that its own group shows afterwards",
     Finder::kKvTest, 1, "OwnTimeTest.EachKeyAndFieldExpiresByTheTimeOfItsGroup"},
    {"field_is_past_by_latest_time", "HSETEX PXAT in a run deletes by another group's clock",
     Finder::kKvTest, 1, "OwnTimeTest.AnAbsoluteTimeIsPastOnlyByTheKeysOwnGroup"},
    {"jump_prolongs_freeze", "slots stay frozen until the target has made up for a jump",
     Finder::kServerTest, 1, "PaddedMoverTest.AJumpOfTheSourceDoesNotProlongTheFreeze"},
    {"run_splits_equal_times", "a transaction sees one of two keys that expire together",
     Finder::kRoundsTest, 1, "ExpiryOrderTest.ATransactionWaitsUntilEqualTimesHaveComeInAllGroups"},
    {"round_waits_for_ever", "a transaction waits as long as the clocks of its groups differ",
     Finder::kRoundsTest, 1, "ExpiryOrderTest.AfterItsRetriesEachKeyExpiresByItsOwnGroup"},
    {"run_pads_nothing", "RENAME to a group that is ahead shortens the TTL", Finder::kKvTest, 1,
     "Leads/CarriedExpiryTest.KeysAndFieldsKeepTheirTimeToLive/*"},
    {"hidden_fields_are_carried", "RENAME to another group brings expired fields back",
     Finder::kKvTest, 1, "Leads/CarriedExpiryTest.NoExpiredFieldComesBack/*"},
    {"distant_time_is_padded", "EXPIRETIME of next year changes when its key changes groups",
     Finder::kKvTest, 1, "OwnTimeTest.DistantTimesAndKeysThatStayInTheirGroupAreExact"},
    {"move_pads_nothing", "a move to a group that is ahead shortens TTLs", Finder::kServerTest, 1,
     "Leads/SkewedMoverTest.NearTimesKeepTheirTtlAndDistantOnesTheirValue/*"},
    {"move_lifts_target", "a move shortens the TTLs that its target already has",
     Finder::kServerTest, 1, "Leads/SkewedMoverTest.WhatTheSourceHasHiddenStaysHidden/*"},
    {"move_ignores_grown_lead", "a jump of the target during a move shortens the moved TTLs",
     Finder::kServerTest, 1, "PaddedMoverTest.ALeadThatOutgrowsThePadStartsTheAttemptAgain"},
    // The hold on expiry.
    {"hold_renewal_restarts", "an extension of the hold lets the keys expire that it has kept",
     Finder::kKvTest, 1, "HoldTest.AnExtensionKeepsTheStart"},
    {"hold_stays_at_source", "a new group lets the held keys of its first slots expire",
     Finder::kKvTest, 1, "HoldMoveTest.ANewGroupTakesTheHoldWithItsSlots"},
    {"hold_is_not_lent", "a home deletes a key that its lender holds", Finder::kKvTest, 1,
     "HoldRoundTest.BorrowedKeysAreHeld"},

    // Rescues.
    {"tail_ignored", "a rescue loses the entries that the survivor has not applied",
     Finder::kCluster, 100, "lacks writes from the copy's log|had all committed entries",
     kRescueWithTail},
    {"copy_beats_live_owner", "a rescue fills a slot that a live group has received",
     Finder::kCluster, 50, "has two owners", kRescueAtHandOver},
    {"plan_before_drop", "an old leader completes its move after the rescue has planned the slots",
     Finder::kCluster, 80, "has two owners", kRescueAtHandOver},
    {"fill_before_settle", "a rescued lender lacks its half of a committed transaction",
     Finder::kCluster, 80, "half of transaction", kRescueOfLender},
    {"rescue_keeps_rev", "a rescued key gets a version that WATCH saw in the lost entries",
     Finder::kCluster, 40, "WATCH version", kCalmRescue},
    {"held_copy_lifts_log_time", "each portion of a copy from the future lifts log time again",
     Finder::kBackupTest, 1, "JumpInHoldTest.AHoldThatTheTargetLacksDoesNotLiftItsLogTime"},
    {"not_fenced", "a member of an abandoned group still votes and acknowledges", Finder::kCluster,
     10, "takes part in its group", kCalmRescue},
    {"purge_during_rescue", "a source deletes the last records of a slot that went to a lost group",
     Finder::kServerTest, 1, "RescuedMoveTest.NothingIsPurgedDuringARescueEvenWithAShortDisk"},

    // Machines that return.
    {"gossip_never_tells", "an old server that is only called learns nothing", Finder::kCluster, 40,
     "an old server outlives its contact", kReturns},
    {"gossip_ignores_answers", "an old server or proxy learns nothing from its own calls",
     Finder::kCluster, 40, "an old (server|proxy) outlives its contact", kReturns},
    {"refusal_does_not_fence", "old members serve on beside a survivor that refuses their streams",
     Finder::kCluster, 60, "an old member outlives its contact", kReturns},
    {"any_fence_spreads", "a fenced member also fences the members of other groups",
     Finder::kCluster, 20, "the healthy server .* is fenced", kReturns},
    {"ended_meta_serves_again", "an old meta server hands out its catalog again after a restart",
     Finder::kCluster, 20, "serves again after a restart", kReturns},

    // Upgrades.
    {"finalize_despite_silent_member", "meta finalizes while a member is down", Finder::kCluster,
     20, "meta has feature version .* too early", "rollbacks=1"},
    {"raise_before_finalization", "a group takes the new feature version once its members are new",
     Finder::kCluster, 10, "has feature version .* too early", "rollbacks=1"},
    {"serves_below_floor", "a leader serves old data before it has raised the feature version",
     Finder::kCluster, 30, "(serves|proposes entry .*) below the floor", kOldData},
    {"admits_old_member", "a member of an older release votes, and gets a raise that halts it",
     Finder::kCluster, 10, "an old member takes part", kOldData},

    // Retries and order.
    {"repeat_executes_again", "a batch that comes again is executed again", Finder::kCluster, 100,
     "not linearizable|counter .* is|log .* times"},
    {"retry_in_new_session", "the proxy sends again what the group may have executed and forgotten",
     Finder::kCluster, 100, "not linearizable",
     "silence=500ms silence-every=200ms deadline=10s moves=0 queues=0 drawn=0 lulls=0 backups=0 "
     "gap=300ms faults=one-way,partition,break-links"},
    {"retry_with_other_bytes", "a batch's number stands for other commands when it is sent again",
     Finder::kCluster, 100, "not linearizable"},
    {"write_overtakes_read", "a client's write takes effect before its earlier read",
     Finder::kCluster, 100, "not linearizable"},
    {"script_has_named_slots", "a command passes a script on a key that it does not name",
     Finder::kCluster, 20, "rule 1 |not strictly serializable", kPipelines},
    {"push_passes_data", "a consumer gets a job before its data is written", Finder::kCluster, 20,
     "rule 2 ", kPipelines},
    {"delete_passes_write", "a lock is released before the write that it guards", Finder::kCluster,
     20, "rule 6 ", kPipelines},
    {"ack_passes_write", "XACK and the newer deletes do not wait for the job's result",
     Finder::kCluster, 20, "rule 6 ", kPipelines},
    {"deletes_share_round", "pipelined deletes lock their keys for a dead group", Finder::kCluster,
     20, "a dead group delays pipelines", "gray=1 course=dead-group"},
    {"long_pipeline_times_out", "a long pipeline times out in a healthy cluster",
     Finder::kRoutingTest, 1, "RouterDeletes.ALongPipelineOutlastsTheDeadlineWhileItAdvances"},
    {"burst_is_never_sent", "pipelined scripts time out without any fault", Finder::kCluster, 50,
     "an error that no fault explains", kPipelines},
    {"op_follows_nothing", "a script or a push passes a command that its group has refused",
     Finder::kCluster, 50, "rule [126] |not strictly serializable", kPipelines},
    {"strict_order_overlaps", "commands at different groups overlap in spite of the setting",
     Finder::kCluster, 20, "rule 3 ", kStrictPipelines},
    {"mset_is_cut", "a reader sees half of an MSET", Finder::kCluster, 20, "rule 4 ", kPipelines},
    {"mget_is_not_validated", "an MGET has values that never existed together", Finder::kCluster,
     20, "rule 4 ", kPipelines},
    {"prefix_skips_lender", "KEYS in a script lacks the keys of other groups", Finder::kCluster, 20,
     "rule 5 ", kPipelines},

    // Copies of disks, and dead streams.
    {"any_run_is_member", "a copy of a disk takes part in elections", Finder::kCluster, 10,
     "a copy of a disk counts as a member", "gray=1 course=copy"},
    {"any_run_tells_level", "a copy's feature version counts as the member's", Finder::kCluster, 10,
     "believes the feature version of a copy", "gray=1 course=copy"},
    {"first_run_stays_member", "a member that has restarted counts as a copy", Finder::kCluster, 10,
     "no leader is elected|did not become ready|no progress", "gray=1 course=copy"},
    {"heard_address_is_trusted", "peers dial any process that claims a member's name",
     Finder::kNetTest, 1, "DialerTest.ASourceThatTheSendersNameLacksIsNotDialled"},
    {"heard_address_beats_dns", "a stream's source address overrides the name server",
     Finder::kNetTest, 1, "NamesTest.OutsideKubernetesASourceCountsOnlyWhileAllLookUpsHaveFailed"},
    {"silent_stream_is_kept", "a dead stream waits for TCP's timeout", Finder::kMemberTest, 1,
     "RaftTransportTest.ASilentStreamIsDialledAgain"},
    {"moved_name_keeps_channel", "a channel stays at an address that another pod has taken",
     Finder::kRpcTest, 1, "NameWatchTest.OnlyMovesSinceItsStartCount"},

    // Sick members.
    {"slow_leader_stays", "a leader with a slow disk keeps leading", Finder::kCluster, 10,
     "no healthy member leads", "gray=1 course=leader in-meta=0 ailment=slow-syncs"},
    {"stuck_leader_stays", "a leader that applies nothing keeps leading", Finder::kCluster, 10,
     "no healthy member leads", "gray=1 course=leader in-meta=0 ailment=hung-apply"},
    {"stalled_leader_stays", "a leader whose sync hangs does not step down", Finder::kCluster, 10,
     "no healthy member leads", "gray=1 course=leader in-meta=0 ailment=hung-sync"},
    {"cut_off_leader_stays", "a leader whose entries are lost keeps leading", Finder::kCluster, 10,
     "no healthy member leads", "gray=1 course=leader in-meta=0 ailment=large-lost"},
    {"cut_off_limit_is_fixed", "no leader lasts long enough to commit over a very slow link",
     Finder::kRaftTest, 1, "HealthTest.TheWaitForACommitDoublesUntilOneSucceeds"},
    {"delay_ignores_reads", "a leader whose table reads hang keeps leading", Finder::kCluster, 10,
     "no healthy member leads", "gray=1 course=leader in-meta=0 ailment=hung-reads"},
    {"delay_ignores_ticks", "a leader that waits for a CPU keeps leading", Finder::kCluster, 10,
     "no healthy member leads", "gray=1 course=leader in-meta=0 ailment=starved"},
    {"sick_member_succeeds", "a planned transfer goes to a stuck member", Finder::kCluster, 10,
     "a sick member became leader", "gray=1 course=follower ailment=hung-apply"},
    {"sick_member_campaigns_early", "a leader that was cut off wins again", Finder::kCluster, 50,
     "no healthy member leads", "gray=1 course=leader in-meta=0 ailment=large-lost"},
    {"yield_is_forgotten", "load that follows the leader moves it forever", Finder::kCluster, 10,
     "the leader changes .* times", "gray=1 course=follows"},
    {"noise_is_slowness", "a leader yields after one slow sync", Finder::kCluster, 10,
     "the leader changes .* times", "gray=1 course=noise"},
    {"slow_ignores_peers", "a slow leader yields to an equally slow member", Finder::kCluster, 10,
     "no member is better", "gray=1 course=all in-meta=0 servers=3 sick-delay=300ms"},
    {"stall_ignores_peers", "a stalled leader steps down although all disks stall",
     Finder::kCluster, 10, "no member is better",
     "gray=1 course=all in-meta=0 servers=3 sick-delay=1200ms"},
    {"vote_sync_is_timed", "a candidate times out while it syncs its vote", Finder::kCluster, 10,
     "terms to elect itself", "gray=1 course=all in-meta=0 servers=1 sick-delay=1200ms"},
    {"election_timeout_is_fixed", "slow disks make elections endless", Finder::kCluster, 50,
     "no leader is elected", "gray=1 course=all in-meta=0 servers=3 sick-delay=1200ms"},
    {"late_clock_sample_counts", "a starved leader takes old samples of its peers' clocks as fresh",
     Finder::kNodeTest, 1, "RaftNodeHealth.ClockSamplesThatWaitedThroughAPauseAreDropped"},

    // Availability.
    {"silent_leader_is_kept", "a proxy waits for a silent leader while another one serves",
     Finder::kCluster, 60, " got (UNKNOWN|TIMEOUT)",
     "faults=power-off,freeze gap=1500ms deadline=3s batch-ops=1 shards=1 moves=0"},
    {"level_is_heard_once", "a proxy still waits for a group that has reached the floor",
     Finder::kCluster, 20, "has not reached the feature version|no progress", kOldData},
    {"lock_counts_as_skew", "a transaction that meets a lock blames clocks that agree",
     Finder::kCluster, 5, "got -ERR nothing was executed: the clocks",
     "bank=1 shards=2 moves=0 flushes=0 queues=0 drawn=0 lulls=0 upgrades=0 quiet=0 proxies=2 "
     "think=20ms time=15s faults=clock only=none"},
    {"leader_only_from_meta", "a proxy learns of a new leader only from the catalog",
     Finder::kCluster, 10, "while the fault lasts", "gray=1 course=no-meta"},
    {"portion_is_unbounded", "a handover stops all slots of a move at once", Finder::kCluster, 10,
     "the handover from group", "moves=1 shards=2 portion=64 upgrades=0 quiet=0 faults=transfer"},

    // Turns at the proxy.
    {"line_is_unbounded", "every command enters the queue at once", Finder::kCluster, 10,
     "overload outlasts its cause", "gray=1 course=storm"},
    {"line_is_shared", "one group's full queue stops all clients", Finder::kCluster, 10,
     "a dead group delays", "gray=1 course=dead-group"},
    {"oldest_turn_first", "clients are served just as they give up", Finder::kCluster, 10,
     "overload outlasts its cause|only for clients that have left", "gray=1 course=overload"},
    {"newest_turn_only", "a client that waits long never gets a turn", Finder::kCluster, 10,
     "a patient client starves", "gray=1 course=overload"},
    {"retry_passes_closed", "a retry overtakes the write that its client gave up", Finder::kCluster,
     10, "ran after its retry", "gray=1 course=storm"},
    {"closed_waiter_is_served", "turns go to clients that gave up long ago", Finder::kCluster, 10,
     "overload outlasts its cause", "gray=1 course=storm"},
    {"max_queued_is_ignored", "parked commands take unbounded memory", Finder::kRoutingTest, 1,
     "LinesTest.ParkedCommandsAreBoundedByMemoryAndStopNoGroup"},
    {"pipeline_piles_up", "a whole pipeline enters the queue behind a closed slot",
     Finder::kRoutingTest, 1, "LinesTest.APipelineDoesNotPileUpBehindAClosedSlot"},
    {"cut_off_proxy_stays", "a proxy that is cut off keeps its clients", Finder::kProxyTest, 1,
     "ShardWatchTest.IsCutOffWhileASilentGroupAnswersAnotherProxy"},

    // Demotion.
    {"demoted_group_serves", "a group acknowledges writes after it has closed", Finder::kKvTest, 1,
     "RoleTest.ClientsAreRefusedInTheLogAndOutsideIt"},
    {"demoted_group_lends", "a home that is still open changes the keys of a closed group",
     Finder::kKvTest, 1, "RoleTest.ADemotedGroupLendsNothing"},
};

}  // namespace kdb::sim
