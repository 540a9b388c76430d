/*
 * Deliberate bugs that measure the tests. test/sim/mutations.py activates one at a time and checks
 * that a test notices it. Only the test program kvapp-mutant contains them: everywhere else
 * MUTATION is the constant false and adds no code.
 */
#ifndef BASE_MUTATION_H
#define BASE_MUTATION_H

enum mutation {
    MUTATION_none = 0,
    MUTATION_vote_without_sync = 1,
    MUTATION_ack_before_sync = 2,
    MUTATION_ignore_sync_error = 3,
    MUTATION_commit_older_terms = 4, /* commit entries of older terms by counting their replicas */
    MUTATION_unclamped_commit = 5,
    MUTATION_truncate_on_any_append = 6,
    MUTATION_skip_log_check = 7, /* vote without comparing logs */
    MUTATION_reset_vote_in_term = 8,
    MUTATION_no_step_down = 9, /* a leader that sees a higher term stays leader */
    MUTATION_quorum_of_half = 10,
    MUTATION_ignore_old_voters = 11, /* count only the new voters in a joint membership */
    MUTATION_count_learners = 12,
    MUTATION_reconfigure_before_noop = 13,
    MUTATION_read_before_noop = 14,
    MUTATION_read_without_round = 15,
    MUTATION_keep_conflicting_log = 16, /* keep entries that contradict an installed snapshot */
    MUTATION_trim_before_sync = 17, /* remove log entries before the snapshot's name is durable */
    MUTATION_sessions_out_of_snapshot = 18,
    /* Remember no replies, so that a retried write is applied twice. */
    MUTATION_skip_duplicate_check = 19,
    MUTATION_damage_as_tail = 20,
    MUTATION_raw_clock = 21,    /* entries are stamped with the leader's wall clock */
    MUTATION_read_expired = 22, /* reads do not wait for the entry that expires keys */
    /* Forward a request again when the connection to the leader is lost. */
    MUTATION_forward_again = 23,
    MUTATION_script_early = 24,   /* run scripts before the whole log is applied */
    MUTATION_begin_anew = 25,     /* empty servers found a cluster although another one has data */
    MUTATION_share_sector = 26,   /* log batches share physical sectors of the disk */
    MUTATION_repair_at_once = 27, /* replace a damaged log before a leader has replied */
    /* Remove the log entries after a snapshot while a follower still receives that snapshot. */
    MUTATION_trim_while_sending = 28,
    MUTATION_fill_memory = 29,   /* accept puts without free memory */
    MUTATION_raise_unasked = 30, /* raise the feature level although a member does not support it */
    MUTATION_series_in_parts = 31, /* apply each entry of a series separately */
    MUTATION_stop_at_once = 33,    /* a stopping server ignores elements in flight */
    MUTATION_forget_waits = 34,    /* do not resend waits to a new leader */
    MUTATION_element_out_of_snapshot = 35,
    MUTATION_repeat_orphans = 36,    /* send writes again that the next leader may still commit */
    MUTATION_trust_old_users = 37,   /* accept writes that were authorized against outdated users */
    MUTATION_unlogged_messages = 38, /* leave the messages of scripts out of the log */
    MUTATION_void_unasked = 39,      /* void an entry without every member's report */
    MUTATION_watch_misses_deletes = 40,     /* etcd watches get no delete events */
    MUTATION_watch_keeps_permission = 41,   /* an etcd watch continues after its role is revoked */
    MUTATION_write_without_permission = 42, /* any etcd user may write any key */
    MUTATION_lease_ends_early = 43,         /* the TTL of an etcd lease counts as milliseconds */
    MUTATION_evict_changed_key = 44,        /* evict a key that was written after it was chosen */
    MUTATION_keep_used_upload = 45,    /* an upload remains after a command has taken its value */
    MUTATION_unstreamed_deletes = 46,  /* leave deletions out of the change stream */
    MUTATION_serve_before_replay = 47, /* a restarted server replies from its snapshot */
    MUTATION_keep_old_login = 48, /* a login without a leader outlasts the change of its password */
    MUTATION_messages_overtake = 49,    /* the leader's messages overtake earlier ones in the log */
    MUTATION_lock_without_waiting = 50, /* etcd's Lock does not wait for earlier holders */
    MUTATION_read_without_term = 51,    /* a follower confirms its own read, whatever its term */
    MUTATION_ignore_later_void = 52,    /* a rewind executes an entry that a later VOID cancels */
    MUTATION_rewind_into_series = 53,   /* a rewind may end in the middle of a series */
    /* The writes of a transaction with a large reply also run on a copy, without a memory limit. */
    MUTATION_execute_writes_again = 54,
    MUTATION_freeze_whole_store = 55, /* a large reply keeps the whole store alive */
    MUTATION_unaccounted_lua = 56,    /* a script's writes may use the memory that Lua holds */
    MUTATION_failover_forgets_renewals = 57, /* a new leader drops early renewals of leases */
    MUTATION_failover_restarts_leases = 58,  /* each new leader gives all leases their TTL again */
    MUTATION_renew_despite_expiry = 59,      /* renew a lease whose expiry is already logged */
    MUTATION_discard_needed_log = 60,     /* a full follower discards entries that a quorum needs */
    MUTATION_log_without_snapshot = 61,   /* it accepts entries before its next snapshot */
    MUTATION_skip_dirty_key = 62,         /* the indexer sometimes ignores a changed key */
    MUTATION_witness_takes_snapshot = 63, /* a witness snapshots its empty state */
    MUTATION_witness_keeps_leading = 64,  /* a witness never hands over */
    MUTATION_witness_serves_reads = 65,   /* a witness replies to reads from its empty state */
    MUTATION_blame_any_kill = 66,         /* blame the last entry for any exit of the process */
    MUTATION_wait_for_heartbeat = 67,     /* a follower's read waits for the next heartbeat */
    MUTATION_unknown_as_busy = 68,        /* invite a retry of a write whose outcome is unknown */
    MUTATION_ready_without_leader = 69,   /* report readiness without a connection to a leader */
    MUTATION_unready_for_minority = 70,   /* a leader is not ready while any member is away */
    MUTATION_refuse_for_minority = 71,    /* refuse writes while any member's disk is full */
    MUTATION_skip_index_rebuild = 72,     /* a restarted server does not rebuild its indexes */
    MUTATION_no_ceiling = 73,             /* entries allocate without regard to the free memory */
    MUTATION_ignore_cancellation = 74,    /* a cancelled task continues its work */
    MUTATION_log_waits_for_task = 75,     /* a script waits for a search, and holds up the log */
    MUTATION_overlook_stall = 76,         /* a leader that commits nothing stays ready */
    MUTATION_ignore_leader_obstacle = 77, /* a follower stays ready while writes are refused */
    MUTATION_discard_unstored_log = 78,   /* discard entries that another voter has not stored */
    MUTATION_vote_after_discard = 79,     /* vote before the discarded entries are replaced */
    MUTATION_trust_saved_index = 80,      /* use the saved record of a key that has changed */
    MUTATION_ignore_ownership = 81,       /* the executor accepts the keys of other shards */
    MUTATION_ack_users_early = 82,        /* acknowledge a change of users that a shard lacks */
    MUTATION_keep_deleted_users = 83,     /* a copy of the users deletes nothing */
    MUTATION_serve_without_users = 84,    /* an emptied shard serves before it has the users */
    MUTATION_serve_when_replaced = 85,    /* a shard serves although another one has its row */
    MUTATION_send_unapplied = 86,         /* new servers of a split get unapplied entries */
    MUTATION_release_early = 87,          /* log RELEASE before a majority of them has FREEZE */
    MUTATION_announce_unapplied = 88,     /* announce RELEASE as soon as it is logged */
    MUTATION_shared_terms = 89,           /* the child continues with its parent's terms */
    MUTATION_late_snapshot = 90,          /* new servers get snapshots from after FREEZE */
    MUTATION_write_while_frozen = 91,
    MUTATION_both_outcomes = 92,     /* obey an ABORT that follows RELEASE */
    MUTATION_search_any_slots = 100, /* merge the parts of a search without checking their slots */
    MUTATION_search_foreign_keys = 101, /* a search finds the keys that a split has moved */
    MUTATION_search_stale_parts = 102,  /* a shard searches without a read index */
    MUTATION_found_unasked = 103,       /* found a cluster without a client's permission */
    MUTATION_found_by_majority = 104,   /* found a cluster without the servers that do not reply */
    MUTATION_reuse_ticket = 105,        /* vote without a permission for this cluster id */
    MUTATION_serve_unrecorded = 106,    /* accept writes before all voters know the incarnations */
    MUTATION_same_cluster_id = 107,     /* derive the cluster id from the list of members */
    MUTATION_first_leader_by_majority = 108,
    MUTATION_index_as_session_id = 110, /* log no random id for a new session */
    MUTATION_trust_copy = 115,          /* a copy of a running server's directory votes */
    MUTATION_copy_keeps_term = 116,     /* such a copy replies to any leader of its own term */
    MUTATION_outvote_alone = 117,       /* the leader's digest alone decides a dispute */
    MUTATION_resend_round = 118, /* send a tunnel's requests again without asking for receipts */
    MUTATION_child_without_links = 130, /* a split's child does not inherit the migration's links */
    MUTATION_skip_no_shard = 131, /* a resumed migration also sends to the shards that are ahead */
    MUTATION_accept_any_position = 132,   /* KV.FOLLOW AT ignores the expected position */
    MUTATION_sweep_all_slots = 133,       /* a link's full sync deletes the keys of other links */
    MUTATION_keep_revision = 134,         /* revisions ignore the source's after a cut-over */
    MUTATION_write_while_following = 135, /* ordinary clients may write before the cut-over */
};

/* Whether this bug is active. For the .c files of libraries. An unknown name is a compile error. */
#define MUTATION(name) (MUTATION_##name == MUTATION_ACTIVE)

#ifdef KVAPP_MUTANT
#define MUTATION_ACTIVE mutation_active
extern enum mutation mutation_active;
#else
#define MUTATION_ACTIVE MUTATION_none
#endif

#endif
