/* The first matching pattern wins. test/sim/test_lessons.py compares the functions, files and
 * patterns with the trace events in src/raft. */
#include "sim/viewer/report.h"

#include "base/glob.h"
#include "base/json.h"

static const struct lesson lessons[] = {
    /* elections */
    {"follower -> pre-candidate: leader *", "§5.2, thesis 9.6", "role_start_pre_vote",
     "src/raft/role.c",
     "The server has not heard from its leader for an election timeout. Before starting an "
     "election, it asks whether the others would vote for it, so a server that has only lost its "
     "connection cannot disrupt the cluster.",
     false},
    {"follower -> pre-candidate: no leader*", "§5.2, thesis 9.6", "role_start_pre_vote",
     "src/raft/role.c",
     "The server knows of no leader, and its election timeout has expired. It first asks whether "
     "the others would vote for it.",
     false},
    {"candidate -> pre-candidate:*", "§5.2", "role_start_pre_vote", "src/raft/role.c",
     "A split vote: no candidate got a majority. Each waits for a new random timeout, so the next "
     "attempt is unlikely to collide.",
     false},
    {"still pre-candidate:*", "thesis 9.6", "role_start_pre_vote", "src/raft/role.c",
     "The server cannot reach a majority, so it keeps asking without raising its term. When it "
     "reconnects, it will not depose the current leader.",
     false},
    {"refuses a pre-vote to *", "thesis 4.2.3, 9.6", "pre_vote_request", "src/raft/election.c",
     "The server rejects the pre-vote: it still hears from a leader, or its own log is more up to "
     "date.",
     true},
    {"would vote for *", "thesis 9.6", "pre_vote_request", "src/raft/election.c",
     "The server would vote for this candidate in a real election. A pre-vote is not binding, and "
     "changes no state.",
     true},
    {"* -> candidate: starts an election for *", "§5.2", "role_start_election", "src/raft/role.c",
     "The server starts a new term and votes for itself. It requests the others' votes as soon as "
     "its own vote is on disk.",
     false},
    {"ignores the vote request from *", "thesis 4.2.3", "election_vote_request",
     "src/raft/election.c",
     "The server still hears from a leader, so it ignores the request, and the leader is not "
     "disrupted.",
     false},
    {"refuses its vote to *", "§5.2, §5.4.1", "election_vote_request", "src/raft/election.c",
     "The server has already voted in this term, or its own log is more up to date. The second "
     "rule ensures that a leader has every committed entry.",
     false},
    {"votes for *", "§5.2, §5.4.1", "election_vote_request", "src/raft/election.c",
     "A server votes once per term, and only for a candidate whose log is at least as up to date "
     "as its own. It replies after its vote is on disk, so it cannot vote twice after a crash.",
     false},
    {"vote refused by *", "§5.2", "election_vote_response", "src/raft/election.c",
     "The candidate misses one vote, but still wins if a majority votes for it.", true},
    {"pre-vote refused by *", "thesis 9.6", "election_vote_response", "src/raft/election.c",
     "A pre-vote was rejected. Without a majority of pre-votes, the server does not start an "
     "election.",
     true},
    {"vote granted by *", "§5.2", "election_vote_response", "src/raft/election.c",
     "The candidate counts its votes, including its own. It needs a majority of all voters, "
     "whether or not they are up.",
     false},
    {"pre-vote granted by *", "thesis 9.6", "election_vote_response", "src/raft/election.c",
     "With a majority of pre-votes, the server starts the real election.", true},
    {"candidate -> leader: *", "§5.2", "role_become_leader", "src/raft/role.c",
     "The candidate has won a majority. Any two majorities overlap, and servers vote once per "
     "term, so this term cannot have another leader.",
     false},
    {"pre-candidate -> follower: votes for *", "§5.2", "role_support_candidate", "src/raft/role.c",
     "Another candidate was faster, so the server votes for it instead of starting an election.",
     false},
    {"* -> follower: server * leads term *", "§5.2", "role_follow", "src/raft/role.c",
     "A message from a valid leader has arrived, which ends the election for this server.", false},
    {"follows leader *", "§5.2", "role_follow", "src/raft/role.c",
     "The server learns of the leader from its first message, and now expects its heartbeats.",
     false},
    {"* -> follower: server * is in term *", "§5.1", "role_adopt_term", "src/raft/role.c",
     "Another server has a higher term. Terms are Raft's logical clock: any server that sees a "
     "higher one steps down, even a leader.",
     false},
    {"server * is in term *, own term was *", "§5.1", "role_adopt_term", "src/raft/role.c",
     "The server sees a higher term and adopts it.", true},
    {"* -> follower: a snapshot replaced *", "§7", "role_abandon_election", "src/raft/role.c",
     "The candidate's vote requests described a log that it no longer has, so it abandons the "
     "election.",
     false},
    {"* -> follower in term *, because *", "§5.2", "role_stay_follower", "src/raft/role.c",
     "The server is currently not allowed to start an election, so it waits for a leader.", false},
    {"leader * silent for *: starts no election*", "§5.2", "role_stay_follower", "src/raft/role.c",
     "The server has lost its leader, but is currently not allowed to start an election.", false},
    /* a leader that loses its place */
    {"leader -> follower: no quorum *", "thesis 6.2", "role_lose_quorum", "src/raft/role.c",
     "The leader has not heard from a majority for an election timeout. It cannot commit anything, "
     "and the others may have elected a new leader, so it steps down.",
     false},
    {"leader -> follower: the disk *", "thesis 10.2.1", "role_lose_disk", "src/raft/role.c",
     "The leader's disk is not responding, so it steps down in favor of another server.", false},
    {"leader -> follower: is not a voter *", "§6", "role_leave", "src/raft/role.c",
     "The change that removes the leader from the cluster is committed, so it steps down.", false},
    {"leader -> follower: was asked *", "thesis 3.10", "role_step_down", "src/raft/role.c",
     "The leader steps down at an operator's request, or because it is shutting down.", false},
    {"was paused for *", "thesis 6.4", "start_pause_check", "src/raft/check_quorum.c",
     "The leader's process was paused. It may have been replaced meanwhile, so it first confirms "
     "its leadership with a majority.",
     false},
    {"still leads term *", "thesis 6.4", "check_quorum_confirm", "src/raft/check_quorum.c",
     "A majority has confirmed the leader, so it accepts writes again.", false},
    {"transfers leadership to *", "thesis 3.10", "transfer_start", "src/raft/transfer.c",
     "The leader brings the target server up to date, then tells it to start an election "
     "immediately.",
     false},
    {"still leader: the transfer *", "thesis 3.10", "transfer_continue", "src/raft/transfer.c",
     "The target server did not take over in time, so this server remains the leader.", false},
    {"ignores TimeoutNow *", "thesis 3.10", "transfer_timeout_now", "src/raft/transfer.c",
     "The request to take over is from an old term.", false},
    /* the leader's log */
    {"no-op * starts term *", "§5.4.2, §8", "leader_start", "src/raft/leader.c",
     "A new leader does not know which entries from earlier terms are committed. It appends an "
     "empty entry in its own term. Once that entry is committed, so are all earlier ones.",
     false},
    {"proposed *", "§5.3", "leader_propose", "src/raft/leader.c",
     "The leader appends a client's write to its log. The entry is not committed yet, so the "
     "client gets no reply yet.",
     true},
    {"append to *", "§5.3", "send_entries", "src/raft/leader.c",
     "The leader sends new entries to a follower, along with the index and term of the preceding "
     "entry.",
     true},
    {"stored on *", "§5.3", "leader_append_response", "src/raft/leader.c",
     "A follower has these entries on disk. The leader commits an entry once a majority has stored "
     "it.",
     true},
    {"append after * refused by *", "§5.3", "append_refused", "src/raft/leader.c",
     "The follower's log is shorter or has diverged. The leader backs up to where the logs match, "
     "and continues from there.",
     false},
    {"server * has lost entries *", "§5.3", "append_refused", "src/raft/leader.c",
     "A follower has lost entries that it had stored, so the leader resends them.", false},
    {"not committed: *", "§5.4.2, figure 8", "advance_commit", "src/raft/leader.c",
     "A majority has this entry, but it is not committed yet. It is from an earlier term, so a "
     "server whose log ends in a later term could still win an election and overwrite it. It is "
     "committed along with the first entry of the leader's own term.",
     false},
    {"commit *", "§5.3, §5.4.2", "commit_to", "src/raft/raft.c",
     "A majority has this entry on disk. It can no longer be lost, so servers apply it, and the "
     "leader replies to the client.",
     false},
    /* the followers' logs */
    {"append from * refused in term *", "§5.3", "refuse", "src/raft/follower.c",
     "The follower lacks the preceding entry, or has it with a different term. It tells the leader "
     "how far the logs might match.",
     false},
    {"* refused: term * is old*", "§5.1", "follower_refuse_old_term", "src/raft/follower.c",
     "The sender was the leader of an earlier term. This reply tells it about the new term, and it "
     "steps down.",
     false},
    {"append from *: already has *", "§5.3", "append_entries", "src/raft/follower.c",
     "The follower already has these entries. Duplicate messages are harmless.", true},
    {"append from *: appends *", "§5.3", "append_entries", "src/raft/follower.c",
     "The preceding entry matches the leader's, which implies that all earlier entries match. So "
     "the follower appends the new ones.",
     true},
    {"truncates *", "§5.3", "append_entries", "src/raft/follower.c",
     "The follower's log diverges from the leader's at this index. These entries were never "
     "committed, so it removes them.",
     false},
    {"starts in term *", "§5.1", "raft_new", "src/raft/create.c",
     "The server loads its term, vote and log from disk.", false},
    /* reads */
    {"read round * starts *", "§8, thesis 6.4", "start_round", "src/raft/read_index.c",
     "A client reads. The leader confirms its leadership with a majority, so that it never returns "
     "stale data.",
     true},
    {"read round * confirmed *", "§8, thesis 6.4", "end_round", "src/raft/read_index.c",
     "A majority has confirmed the leader, so its commit index is current, and it can serve the "
     "read.",
     true},
    {"read tag * waits *", "§8", "read_index_request", "src/raft/read_index.c",
     "A new leader serves reads only after it has committed an entry in its own term.", true},
    /* snapshots */
    {"log compacted *", "§7", "snapshot_compacted", "src/raft/snapshot.c",
     "The server has a snapshot on disk, so it discards the entries that the snapshot covers.",
     false},
    {"snapshot to * is installed, but *", "§7", "snapshot_acknowledged", "src/raft/snapshot.c",
     "The log was compacted again during the transfer, so the follower needs a newer snapshot.",
     false},
    {"snapshot to * in term *", "§7", "offer", "src/raft/snapshot.c",
     "The follower needs entries that the leader has discarded, so it receives a snapshot instead.",
     false},
    {"snapshot to *", "§7", "snapshot_transfer_ended", "src/raft/snapshot.c",
     "The transfer has ended. The follower receives the later entries from the log.", false},
    {"snapshot from *", "§7", "snapshot_request", "src/raft/snapshot.c",
     "The leader offers a snapshot, because this server is far behind.", false},
    {"discards the log *", "§7", "effects_reset", "src/raft/raft.c",
     "The snapshot is newer than the follower's whole log, and replaces it.", false},
    /* members */
    {"membership of the snapshot *", "§6, §7", "membership_change_reset",
     "src/raft/membership_change.c", "A snapshot also records the membership.", false},
    {"returns to membership *", "§6", "membership_change_truncate", "src/raft/membership_change.c",
     "The entry with the new membership was removed from the log, so the previous membership "
     "applies again.",
     false},
    {"membership *", "§6", "membership_change_append", "src/raft/membership_change.c",
     "A membership change is a log entry, which takes effect as soon as it is appended. While the "
     "voters change, decisions need a majority of both the old and the new voters.",
     false},
    {"learner * has caught up *", "thesis 4.2.1", "promote", "src/raft/membership_change.c",
     "The learner has caught up, so it becomes a voter.", false},
    {"notifies server *", "thesis 4.2.2", "notify_removed", "src/raft/leader.c",
     "The removed server receives the entry that removed it, so that it does not start elections.",
     false},
    /* lost disks */
    {"lost its log: *", "docs/architecture/decisions.md", "repair_start", "src/raft/repair.c",
     "The server has lost entries that it had acknowledged. It stores new entries, but does not "
     "vote until it has recovered the lost ones.",
     false},
    {"has recovered its lost entries*", "docs/architecture/decisions.md", "repair_advance",
     "src/raft/repair.c",
     "The server has recovered every entry that it may have acknowledged, so it can vote again.",
     false},
    {"server * is up to date, but *", "docs/architecture/decisions.md", "repair_help_peers",
     "src/raft/repair.c",
     "A recovering server needs an entry from a new term to be sure that nothing is missing.",
     false},
};

const struct lesson *lesson_find(struct slice text, size_t *ret_number)
{
    for (size_t i = 0; i < sizeof lessons / sizeof lessons[0]; i++) {
        if (glob_matches(slice_of_string(lessons[i].pattern), text)) {
            *ret_number = i;
            return &lessons[i];
        }
    }
    return NULL;
}

void lessons_write(struct buf *out)
{
    for (size_t i = 0; i < sizeof lessons / sizeof lessons[0]; i++) {
        buf_print(out, i == 0 ? "[{" : ",\n{");
        json_put_text(out, "section", lessons[i].section);
        json_put_text(out, "function", lessons[i].function);
        json_put_text(out, "file", lessons[i].file);
        json_put_text(out, "sentence", lessons[i].sentence);
        json_put_bool(out, "minor", lessons[i].is_minor);
        buf_put_u8(out, '}');
    }
    buf_print(out, "]\n");
}
