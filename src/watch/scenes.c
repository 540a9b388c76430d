/* test/sim/test_watch.py checks that each scene leads to the situation that it promises. */
#include "watch/scenes.h"

#include "base/json.h"

#define SAY(condition_, delay_, text_)                                                             \
    {                                                                                              \
        .condition = (condition_), .delay_ms = (delay_), .text = (text_), .only_text = true        \
    }
#define ORDER(delay_, verb_, server_, other_, text_)                                               \
    {                                                                                              \
        .condition = SCENE_AFTER, .delay_ms = (delay_), .text = (text_), .verb = (verb_),          \
        .server = (server_), .other = (other_)                                                     \
    }
#define WRITES_5                                                                                   \
    ORDER(150, WATCH_WRITE, 0, 0, NULL), ORDER(150, WATCH_WRITE, 0, 0, NULL),                      \
        ORDER(150, WATCH_WRITE, 0, 0, NULL), ORDER(150, WATCH_WRITE, 0, 0, NULL),                  \
        ORDER(150, WATCH_WRITE, 0, 0, NULL)

#define BEGIN(text_) SAY(SCENE_AFTER, 0, text_ " They need a moment to elect a leader.")

static const struct scene_step election[] = {
    SAY(SCENE_AFTER, 0,
        "Three servers start as followers. The arc around each is its election timer, of a random "
        "length. No leader is heard, so the arcs run out."),
    SAY(SCENE_TIMED_OUT, 0,
        "The timer of {*} ran out first. It asks if the others would vote for it: this pre-vote "
        "keeps a lone server from disturbing a leader."),
    SAY(SCENE_CANDIDATE, 0,
        "A majority would. So {*} becomes a candidate: it begins term 1, votes for itself, and "
        "asks for real votes (RequestVote)."),
    SAY(SCENE_ELECTED, 0,
        "Two votes of three: {1} leads. Its first entries are a no-op and the list of members. "
        "Each message from it restarts a follower's timer."),
    ORDER(900, WATCH_WRITE, 0, 0,
          "The client writes a key. The leader appends it to its log, and sends the entry to the "
          "followers (AppendEntries)."),
    SAY(SCENE_COMMITTED, 0,
        "A majority has the entry on disk, so the leader commits it (filled in its log) and tells "
        "the client OK. The followers learn it next."),
    ORDER(800, WATCH_KILL, SCENE_FIRST, 0,
          "{1}, the leader, dies. The others notice only its silence: without heartbeats, their "
          "timers run out."),
    SAY(SCENE_LEADS, 100,
        "Two of three servers are a majority, so there is a new leader, in a higher term. It has "
        "every committed entry. The client writes again."),
    ORDER(0, WATCH_WRITE, 0, 0, NULL),
    ORDER(1000, WATCH_START, SCENE_FIRST, 0,
          "{1} comes back as a follower. It learns the new term, and gets the entries that it has "
          "missed."),
};

static const struct scene_step split_vote[] = {
    BEGIN("Five servers start."),
    SAY(SCENE_LEADS, 200, "{1} leads."),
    ORDER(300, WATCH_KILL, SCENE_FIRST, 0,
          "{1} dies. Two of the four others will lose their patience at nearly the same time."),
    SAY(SCENE_SPLIT, 120,
        "Two servers want to lead the same term. Each has voted for itself, and a server votes "
        "only once in a term. So each gets two votes, nobody gets three of five, and nobody wins."),
    SAY(SCENE_LEADS, 200,
        "Everybody has waited for another random time. This time one server was alone, and won the "
        "next term."),
};

static const struct scene_step cut_off[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} leads."),
    ORDER(300, WATCH_ISOLATE, SCENE_FIRST, 0,
          "{1}, the leader, is cut off from the others. It does not know that yet, and clients "
          "still reach it."),
    ORDER(100, WATCH_WRITE, 0, 0,
          "A client writes. {1} appends the entry to its log, but no majority can store it. So it "
          "is not committed, and the client is not told that it was written."),
    SAY(SCENE_LEADS, 300,
        "The others have elected a new leader, which knows nothing of that write. Had {1} told its "
        "client \"done\", the write would be lost now. This is why a leader without a majority "
        "cannot commit. The client has learned that the outcome is unknown, and may try again."),
    ORDER(300, WATCH_WRITE, 0, 0, "The new leader has a majority, and commits."),
    ORDER(1500, WATCH_MEND, SCENE_FIRST, 0,
          "{1} reaches the others again. Its term is old, so it follows the new leader. The entry "
          "that was never committed is removed from its log."),
};

/* The value is so large that the entry travels without those after it. */
static const struct scene_step figure_8[] = {
    BEGIN("Figure 8 of the Raft paper asks: may a new leader commit an old entry as soon as a "
          "majority has it? Five servers start."),
    SAY(SCENE_LEADS, 200, "{1} leads. Watch the logs, and in them the entry that is written next."),
    ORDER(200, WATCH_CUT, SCENE_FIRST, SCENE_THIRD,
          "(a) {1} reaches only {2} from now on. A client writes a value, and these two store it: "
          "two of five, so it is not committed."),
    ORDER(0, WATCH_CUT, SCENE_FIRST, SCENE_FOURTH, NULL),
    ORDER(0, WATCH_CUT, SCENE_FIRST, SCENE_FIFTH, NULL),
    ORDER(50, WATCH_WRITE, 0, 1, NULL),
    ORDER(500, WATCH_KILL, SCENE_FIRST, 0,
          "(b) {1} dies, and {2} is cut off. The three others are a majority. They know nothing of "
          "the entry, and elect one of them."),
    ORDER(0, WATCH_ISOLATE, SCENE_SECOND, 0, NULL),
    {.condition = SCENE_ELECTED,
     .text = "{a} has won. It appends an entry of its own at the same place of the log, but is cut "
             "off before anybody else gets it. Then it dies.",
     .verb = WATCH_ISOLATE,
     .server = SCENE_WINNER},
    ORDER(200, WATCH_KILL, SCENE_WINNER, 0, NULL),
    ORDER(100, WATCH_START, SCENE_FIRST, 0,
          "(c) {1} is back, and {2} can be reached again. One of them will lead, since the two "
          "others have shorter logs."),
    ORDER(0, WATCH_MEND, SCENE_FIRST, 0, NULL),
    ORDER(0, WATCH_MEND, SCENE_SECOND, 0, NULL),
    SAY(SCENE_ELECTED, 0, "{b} leads, and sends the old entry to the others."),
    {.condition = SCENE_UNCOMMITTED,
     .text = "Now a majority has the old entry! {b} does not commit it, though: it is not of its "
             "own term. {1} and {2} are cut off, before anything newer reaches the others.",
     .verb = WATCH_ISOLATE,
     .server = SCENE_FIRST},
    ORDER(0, WATCH_ISOLATE, SCENE_SECOND, 0, NULL),
    ORDER(300, WATCH_START, SCENE_WINNER, 0,
          "(d) {a} is back. Its last entry is of a later term than the old entry, so the two "
          "others may vote for it."),
    ORDER(0, WATCH_MEND, SCENE_WINNER, 0, NULL),
    SAY(SCENE_LEADS, 200,
        "{a} has won, and has overwritten the old entry, although a majority had stored it. Had "
        "{b} told the client that it was committed, the write would be lost. So a leader counts "
        "copies only of entries of its own term. Older entries are committed together with the "
        "first of these."),
    ORDER(300, WATCH_MEND, 0, 0, "All links are good again, and all logs become equal."),
};

static const struct scene_step snapshot[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} leads."),
    ORDER(200, WATCH_KILL, SCENE_SECOND, 0, "{2} dies, and clients go on writing."),
    WRITES_5,
    WRITES_5,
    WRITES_5,
    WRITES_5,
    WRITES_5,
    ORDER(600, WATCH_START, SCENE_SECOND, 0,
          "{2} is back. Meanwhile the leader has made a snapshot of its data, and has removed the "
          "entries that it covers. So {2} gets the snapshot, then the entries after it."),
};

static const struct scene_step damage[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} leads, and clients write."),
    WRITES_5,
    WRITES_5,
    WRITES_5,
    ORDER(400, WATCH_KILL, SCENE_SECOND, 0,
          "{2} dies, and a bit of its log flips on the disk. It had told the leader that it has "
          "this entry, so the entry may be committed because of it."),
    ORDER(100, WATCH_DAMAGE, SCENE_SECOND, 0, NULL),
    ORDER(300, WATCH_START, SCENE_SECOND, 0,
          "{2} starts, and notices the damage by a checksum. It puts its log aside and gets "
          "everything from the leader. Until it has all that it may have acknowledged, it does not "
          "vote: otherwise it could help to elect a leader that lacks a committed entry."),
};

static const struct scene_step members[] = {
    BEGIN("Three servers start."),
    SAY(SCENE_LEADS, 200, "{1} leads."),
    ORDER(0, WATCH_WRITE, 0, 0, NULL),
    ORDER(500, WATCH_ADD, 0, 0,
          "An operator adds a fourth server. At first it is a learner: it gets the log and has no "
          "vote. When it has caught up, the leader makes it a voter."),
    SAY(SCENE_AFTER, 4000,
        "While the voters changed, a decision needed a majority of the old ones and a majority of "
        "the new ones. So there was no moment in which two leaders could have a majority."),
    ORDER(500, WATCH_REMOVE, SCENE_FIRST, 0,
          "Now the operator removes {1}, the leader. It leads until that is committed, then hands "
          "over and goes."),
};

static const struct scene_step free_play[] = {
    SAY(SCENE_AFTER, 0,
        "Five servers start. Click a server to kill it or to cut its links, or the client to write "
        "a key."),
};

#define STEPS(steps_) .steps = (steps_), .step_count = sizeof(steps_) / sizeof *(steps_)

static const struct scene scenes[] = {
    {"election", "An election", "How do servers agree on a leader, and on the next one?", 17, 3,
     STEPS(election)},
    {"split-vote", "A split vote", "What if two servers want to lead at the same time?", 77, 5,
     STEPS(split_vote)},
    {"cut-off", "A leader that is cut off", "Why can a leader without a majority not commit?", 1, 3,
     STEPS(cut_off)},
    {"figure-8", "Figure 8", "Why is an entry that a majority has not always committed?", 9, 5,
     STEPS(figure_8)},
    {"snapshot", "A snapshot", "How does a server catch up that was away for long?", 1, 3,
     STEPS(snapshot)},
    {"damage", "A damaged disk", "What if a disk loses what it has stored?", 1, 3, STEPS(damage)},
    {"members", "Other members", "How do the members change while the cluster works?", 1, 3,
     STEPS(members)},
    {"five", "Five servers", "What happens if ...? Click a server.", 1, 5, STEPS(free_play)},
};

const struct scene *scene_at(size_t number)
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
