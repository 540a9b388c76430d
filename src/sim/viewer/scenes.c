/* test/sim/test_watch.py checks that each scene leads to the situation that it promises. */
#include "sim/viewer/scenes.h"

#include "base/json.h"

#define SAY(condition_, delay_, text_)                                                             \
    {.condition = (condition_), .delay_ms = (delay_), .text = (text_), .only_text = true}
#define ORDER(delay_, verb_, server_, other_, text_)                                               \
    {.condition = SCENE_AFTER,                                                                     \
     .delay_ms = (delay_),                                                                         \
     .text = (text_),                                                                              \
     .verb = (verb_),                                                                              \
     .server = (server_),                                                                          \
     .other = (other_)}
#define WRITES_5                                                                                   \
    ORDER(150, WATCH_WRITE, 0, 0, NULL), ORDER(150, WATCH_WRITE, 0, 0, NULL),                      \
        ORDER(150, WATCH_WRITE, 0, 0, NULL), ORDER(150, WATCH_WRITE, 0, 0, NULL),                  \
        ORDER(150, WATCH_WRITE, 0, 0, NULL)

#define BEGIN(text_) SAY(SCENE_AFTER, 0, text_ " They need a moment to elect a leader.")

static const struct scene_step election[] = {
    SAY(SCENE_AFTER, 0,
        "Three servers start as followers. The arc around each one is its randomized election "
        "timer. Without a leader, the timers run down."),
    SAY(SCENE_TIMED_OUT, 0,
        "{*} timed out first. It asks whether the others would vote for it. This pre-vote keeps an "
        "isolated server from disrupting a leader."),
    SAY(SCENE_CANDIDATE, 0,
        "A majority would, so {*} becomes a candidate: it starts term 1, votes for itself, and "
        "requests real votes (RequestVote)."),
    SAY(SCENE_ELECTED, 0,
        "With two of three votes, {1} is the leader. It logs a no-op and the membership. Each of "
        "its messages resets a follower's timer."),
    ORDER(900, WATCH_WRITE, 0, 0,
          "The client writes a key. The leader appends it to its log, and sends the entry to the "
          "followers (AppendEntries)."),
    SAY(SCENE_COMMITTED, 0,
        "A majority has the entry on disk, so the leader commits it (filled in its log) and "
        "replies OK. The followers find out next."),
    ORDER(
        800, WATCH_KILL, SCENE_FIRST, 0,
        "{1}, the leader, crashes. The others stop receiving heartbeats, and their timers expire."),
    SAY(SCENE_LEADS, 100,
        "Two of three servers are a majority, so they elect a new leader in a higher term. It has "
        "every committed entry. The client writes again."),
    ORDER(0, WATCH_WRITE, 0, 0, NULL),
    ORDER(1000, WATCH_START, SCENE_FIRST, 0,
          "{1} rejoins as a follower. It learns the new term and receives the entries that it "
          "missed."),
};

static const struct scene_step split_vote[] = {
    BEGIN("Five servers start."),
    SAY(SCENE_LEADS, 200, "{1} is the leader."),
    ORDER(300, WATCH_KILL, SCENE_FIRST, 0,
          "{1} crashes. Two of the other four servers will time out at almost the same moment."),
    SAY(SCENE_SPLIT, 120,
        "Two candidates compete in the same term. Each has voted for itself, and a server votes "
        "only once per term. Both get two votes, but winning takes three of five."),
    SAY(SCENE_LEADS, 200,
        "Each server has waited for a new random timeout. This time there was only one candidate, "
        "and it won the next term."),
};

static const struct scene_step cut_off[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} is the leader."),
    ORDER(300, WATCH_ISOLATE, SCENE_FIRST, 0,
          "{1}, the leader, is partitioned from the others. It does not know that yet, and clients "
          "can still reach it."),
    ORDER(100, WATCH_WRITE, 0, 0,
          "A client writes. {1} appends the entry to its log, but cannot replicate it to a "
          "majority. The entry is not committed, so the write is not acknowledged."),
    SAY(SCENE_LEADS, 300,
        "The others have elected a new leader, which never saw that write. If {1} had acknowledged "
        "it, an acknowledged write would now be lost. This is why a leader needs a majority to "
        "commit. The client is told that the outcome is unknown, and may retry."),
    ORDER(300, WATCH_WRITE, 0, 0, "The new leader has a majority, so it can commit."),
    ORDER(1500, WATCH_MEND, SCENE_FIRST, 0,
          "The partition heals. {1} has an outdated term, so it follows the new leader. The "
          "uncommitted entry is removed from its log."),
};

/* The value is so large that the entry travels without those after it. */
static const struct scene_step figure_8[] = {
    BEGIN("Figure 8 of the Raft paper asks: can a new leader commit an old entry as soon as a "
          "majority has stored it? Five servers start."),
    SAY(SCENE_LEADS, 200, "{1} is the leader. Keep an eye on the next entry in the logs."),
    ORDER(200, WATCH_CUT, SCENE_FIRST, SCENE_THIRD,
          "(a) {1} can now reach only {2}. A client writes a value, and both store it. Two of five "
          "are not a majority, so the entry is not committed."),
    ORDER(0, WATCH_CUT, SCENE_FIRST, SCENE_FOURTH, NULL),
    ORDER(0, WATCH_CUT, SCENE_FIRST, SCENE_FIFTH, NULL),
    ORDER(50, WATCH_WRITE, 0, 1, NULL),
    ORDER(500, WATCH_KILL, SCENE_FIRST, 0,
          "(b) {1} crashes, and {2} is isolated. The other three are a majority. They have never "
          "seen the entry, and elect a new leader."),
    ORDER(0, WATCH_ISOLATE, SCENE_SECOND, 0, NULL),
    {.condition = SCENE_ELECTED,
     .text = "{a} wins. It appends its own entry at the same index, but is isolated before it can "
             "replicate that entry. Then it crashes.",
     .verb = WATCH_ISOLATE,
     .server = SCENE_WINNER},
    ORDER(200, WATCH_KILL, SCENE_WINNER, 0, NULL),
    ORDER(100, WATCH_START, SCENE_FIRST, 0,
          "(c) {1} is back, and {2} is reachable again. One of them will become the leader, "
          "because the other two have shorter logs."),
    ORDER(0, WATCH_MEND, SCENE_FIRST, 0, NULL),
    ORDER(0, WATCH_MEND, SCENE_SECOND, 0, NULL),
    SAY(SCENE_ELECTED, 0, "{b} is the leader, and replicates the old entry."),
    {.condition = SCENE_UNCOMMITTED,
     .text = "Now a majority has the old entry! But {b} does not commit it, because it is from an "
             "earlier term. {1} and {2} are isolated before any newer entry reaches the others.",
     .verb = WATCH_ISOLATE,
     .server = SCENE_FIRST},
    ORDER(0, WATCH_ISOLATE, SCENE_SECOND, 0, NULL),
    ORDER(300, WATCH_START, SCENE_WINNER, 0,
          "(d) {a} is back. Its last entry has a later term than the old entry, so the other two "
          "can vote for it."),
    ORDER(0, WATCH_MEND, SCENE_WINNER, 0, NULL),
    SAY(SCENE_LEADS, 200,
        "{a} has won and overwritten the old entry, even though a majority had stored it. If {b} "
        "had acknowledged the write, it would now be lost. So a leader commits by counting "
        "replicas only for entries of its own term. Older entries are committed along with the "
        "first of those."),
    ORDER(300, WATCH_MEND, 0, 0, "All links are restored, and the logs converge."),
};

static const struct scene_step snapshot[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} is the leader."),
    ORDER(200, WATCH_KILL, SCENE_SECOND, 0, "{2} crashes, and clients keep writing."),
    WRITES_5,
    WRITES_5,
    WRITES_5,
    WRITES_5,
    WRITES_5,
    ORDER(600, WATCH_START, SCENE_SECOND, 0,
          "{2} is back. Meanwhile the leader has taken a snapshot and discarded the entries that "
          "it covers. So {2} receives the snapshot, and then the later entries."),
};

static const struct scene_step damage[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} is the leader, and clients write."),
    WRITES_5,
    WRITES_5,
    WRITES_5,
    ORDER(400, WATCH_KILL, SCENE_SECOND, 0,
          "{2} crashes, and a bit flips in its log on disk. It had acknowledged that entry, so the "
          "leader may have counted it toward a commit."),
    ORDER(100, WATCH_DAMAGE, SCENE_SECOND, 0, NULL),
    ORDER(300, WATCH_START, SCENE_SECOND, 0,
          "{2} restarts, and a checksum reveals the corruption. It sets its log aside and fetches "
          "everything from the leader. It does not vote until it has every entry that it may have "
          "acknowledged, or it could help elect a leader that lacks a committed entry."),
};

static const struct scene_step members[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} is the leader."),
    ORDER(0, WATCH_WRITE, 0, 0, NULL),
    ORDER(500, WATCH_ADD, 0, 0,
          "An operator adds a fourth server. It starts as a learner, which receives the log but "
          "does not vote. Once it has caught up, the leader promotes it to voter."),
    SAY(SCENE_AFTER, 4000,
        "During the change, every decision needed a majority of both the old and the new voters "
        "(joint consensus). So two leaders could never have had a majority at the same time."),
    ORDER(500, WATCH_REMOVE, SCENE_FIRST, 0,
          "Now the operator removes {1}, the leader. It leads until the change is committed, then "
          "transfers leadership and leaves."),
};

static const struct scene_step witness[] = {
    BEGIN("Three servers start: two data members and a witness."),
    SAY(SCENE_LEADS, 200,
        "{1} is the leader. {3} is the witness: it votes and stores the log, but never loads the "
        "data or serves clients."),
    ORDER(600, WATCH_KILL, SCENE_SECOND, 0, "{2} crashes, and the client writes a key."),
    ORDER(200, WATCH_WRITE, 0, 0, NULL),
    SAY(SCENE_COMMITTED, 0,
        "The leader and the witness are a majority, so the write is committed. It is on two disks, "
        "as always."),
    ORDER(600, WATCH_KILL, SCENE_FIRST, 0,
          "{1} crashes, and {2} is back. It lacks the write, so the witness will not vote for it."),
    ORDER(0, WATCH_START, SCENE_SECOND, 0, NULL),
    SAY(SCENE_ELECTED, 0,
        "The witness wins, but accepts no requests. It sends {2} the missing entries, and then "
        "hands over leadership (TimeoutNow)."),
    SAY(SCENE_LEADS, 100, "{2} leads with every committed entry, and the client can write again."),
    ORDER(0, WATCH_WRITE, 0, 0, NULL),
};

static const struct scene_step free_play[] = {
    SAY(SCENE_AFTER, 0,
        "Five servers start. Click a server to kill it or cut its links, or click the client to "
        "write a key."),
};

#define STEPS(steps_) .steps = (steps_), .step_count = sizeof(steps_) / sizeof *(steps_)

static const struct scene scenes[] = {
    {"election", "An election", "How do servers elect a leader, and replace it?", 17, 3,
     STEPS(election)},
    {"split-vote", "A split vote", "What if two servers become candidates at the same time?", 145,
     5, STEPS(split_vote)},
    {"cut-off", "A partitioned leader", "Why does a leader need a majority to commit?", 1, 3,
     STEPS(cut_off)},
    {"figure-8", "Figure 8", "Why is an entry on a majority not always committed?", 9, 5,
     STEPS(figure_8)},
    {"snapshot", "A snapshot", "How does a server catch up after a long outage?", 1, 3,
     STEPS(snapshot)},
    {"damage", "A corrupt disk", "What if a disk loses data?", 1, 3, STEPS(damage)},
    {"members", "Membership changes", "How are servers added and removed without downtime?", 1, 3,
     STEPS(members)},
    {"witness", "A witness", "What if only the witness has the latest write?", 1, 3, STEPS(witness),
     .has_witness = true},
    {"five", "Five servers", "What happens if ...? Click a server.", 1, 5, STEPS(free_play)},
};

/* Returns scene number `number`, or NULL after the last one. */
static const struct scene *scene_at(size_t number)
{
    return number < sizeof scenes / sizeof scenes[0] ? &scenes[number] : NULL;
}

const struct scene *scene_find(struct slice name)
{
    for (size_t i = 0; scene_at(i) != NULL; i++) {
        if (slice_equal(name, slice_of_string(scenes[i].name))) {
            return &scenes[i];
        }
    }
    return NULL;
}

void scenes_write(struct buf *out)
{
    for (size_t i = 0; scene_at(i) != NULL; i++) {
        buf_print(out, i == 0 ? "[{" : ",\n{");
        json_put_text(out, "name", scenes[i].name);
        json_put_number(out, "servers", scenes[i].servers);
        json_put_text(out, "title", scenes[i].title);
        json_put_text(out, "question", scenes[i].question);
        buf_put_u8(out, '}');
    }
    buf_print(out, "]\n");
}
