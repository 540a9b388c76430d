/*
 * Searches every order of events between three servers, within small limits: two elections, two
 * entries, one crash. It is a depth-first search over the states of small.h. The order of these
 * events varies:
 *   - Messages arrive in any order, overtake each other, or never arrive (they stay in flight).
 *   - Writes become durable in any order relative to everything else, one or several at once.
 *   - An election timer may expire on any server at any time, and a follower may or may not still
 *     refuse candidates because of its leader, whatever the other clocks show.
 *   - A leader may get an entry or a read, or send heartbeats, at any time.
 *   - Any server may ask any other for the read index at any time, with its term.
 *   - Any server may take a snapshot of everything committed and compact its log. A snapshot that
 *     it receives reaches the disk, the core and the leader's core at separate times.
 *   - A leader may be asked to remove one server, perhaps itself, or to add one.
 *   - Any server may crash, with any part of its unfinished writes on the disk, down to single
 *     entries.
 *   - Any server may crash and lose its log, if no other server has, with or without a loss bound.
 *   - A witness gets no requests and takes no snapshots. It may copy a snapshot, or hand over to a
 *     server that has its whole log, at any time.
 *
 * Every state is checked: each core by raft_check (in builds with assertions), and all servers by
 * small.c. With a witness, small_failover.c also checks that any one server may be lost.
 *
 * The search skips a state that it has seen, even if the servers had other names (small_key.c) or
 * more messages were in flight: everything that can happen now could happen then, too. It remembers
 * states by 64-bit hashes. The probability that it confuses two of ten million states is 1 in
 * 370000.
 *
 * Not covered: more events of a kind than the limits allow (an expired timer counts as an election,
 * even if its pre-vote fails); a message that arrives twice; a server that stays down, which is
 * like a restart whose messages never arrive; stalled disks; a leader that loses its quorum; and
 * several appends with entries in flight to one follower. If the first argument is 1, the search
 * starts after server 1 was elected in term 1 without faults. So of two elections, the first one is
 * always the same.
 *
 *     exhaustive                   the limits in the table below, in seconds
 *     exhaustive LED ELECTIONS ENTRIES CRASHES HEARTBEATS READS [COMPACTIONS [CHANGES [LOSSES]]]
 *                                  any other limits
 *     exhaustive LED ELECTIONS ENTRIES CRASHES HEARTBEATS READS COMPACTIONS 0 0 WITNESS HAND_OVERS
 *                                  the same, and the server with the id WITNESS is a witness
 *
 * "exhaustive 1 1 2 1 0 0", which is the second of two elections, two entries and one crash in any
 * order, has 15132224 states and 87146073 transitions. Without sanitizers it takes two minutes, and
 * about a hundred bytes of memory for each state. "exhaustive 1 1 0 1 0 0 0 1", a membership
 * change, a crash and a second election, takes forty seconds. "exhaustive 1 1 1 0 0 0 0 0 1", a
 * lost log, an entry and a second election, has 664903 states.
 * "exhaustive 1 1 0 0 0 0 0 0 0 3 1", an election that the witness may win and its hand-over, has
 * 422339 states and takes twenty seconds.
 *
 * The search runs in a child process and keeps its path in shared memory. If a check ends the
 * child, the parent prints the path, step by step, up to the same check.
 */
#include "base/assert.h"
#include "base/memory.h"
#include "small.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    DEPTH_MAX = 160,
    SEEN_FIRST = 1 << 16, /* a power of two */
};

/* Shared between the search and its parent process. */
struct path {
    size_t length;
    struct small_event events[DEPTH_MAX];
    uint64_t states;
    uint64_t transitions;
    uint64_t depth;
    uint64_t committed; /* states with committed entries */
    uint64_t hand_overs;
};

/* ---- states that were seen ---- */

struct seen_flights {
    struct seen_flights *next; /* with the same state */
    size_t count;
    uint32_t flights[];
};

struct seen_state {
    uint64_t state; /* 0: free */
    struct seen_flights *flights;
};

struct seen {
    struct seen_state *slots; /* open addressing */
    uint64_t capacity;
    uint64_t count;
};

static struct seen_state *seen_slot(const struct seen *seen, uint64_t state)
{
    uint64_t at = state & (seen->capacity - 1);
    while (seen->slots[at].state != 0 && seen->slots[at].state != state) {
        at = (at + 1) & (seen->capacity - 1);
    }
    return &seen->slots[at];
}

static void seen_grow(struct seen *seen)
{
    struct seen larger = {.capacity = seen->capacity == 0 ? SEEN_FIRST : seen->capacity * 2,
                          .count = seen->count};
    larger.slots = memory_new(larger.capacity, sizeof *larger.slots);
    for (uint64_t i = 0; i < seen->capacity; i++) {
        if (seen->slots[i].state != 0) {
            *seen_slot(&larger, seen->slots[i].state) = seen->slots[i];
        }
    }
    free(seen->slots);
    *seen = larger;
}

static void seen_done(struct seen *seen)
{
    for (uint64_t i = 0; i < seen->capacity; i++) {
        while (seen->slots[i].flights != NULL) {
            struct seen_flights *next = seen->slots[i].flights->next;
            free(seen->slots[i].flights);
            seen->slots[i].flights = next;
        }
    }
    free(seen->slots);
}

/* Whether the state is new, which means never seen with at least these messages in flight. */
static bool seen_add(struct seen *seen, struct small_key *key)
{
    if (seen->count * 3 >= seen->capacity * 2) {
        seen_grow(seen);
    }
    key->state = key->state == 0 ? 1 : key->state;
    struct seen_state *slot = seen_slot(seen, key->state);
    for (const struct seen_flights *at = slot->flights; at != NULL; at = at->next) {
        if (small_key_covers(key, at->flights, at->count)) {
            return false;
        }
    }
    size_t bytes = key->flight_count * sizeof *key->flights;
    struct seen_flights *flights = memory_new(1, sizeof *flights + bytes);
    flights->next = slot->flights;
    flights->count = key->flight_count;
    memcpy(flights->flights, key->flights, bytes);
    seen->count += slot->state == 0;
    *slot = (struct seen_state){.state = key->state, .flights = flights};
    return true;
}

/* ---- the search ---- */

struct frame {
    struct small_snapshot snapshot;
    struct small_event events[SMALL_EVENTS_MAX];
    size_t count;
    size_t next;
};

static void enter(const struct small *small, struct frame *frame, struct path *path)
{
    small_save(small, &frame->snapshot);
    frame->count = small_events(small, frame->events);
    frame->next = 0;
    path->states++;
    path->committed += small->world.committed.last > 0;
    path->depth = path->length > path->depth ? path->length : path->depth;
}

static void search(const struct small_budget *budget, struct path *path)
{
    struct small *small = memory_new(1, sizeof *small);
    struct frame *frames = memory_new(DEPTH_MAX + 1, sizeof *frames);
    struct seen seen = {.slots = NULL};
    struct small_key key;
    small_init(small, budget, NULL);
    small_key(small, &key);
    (void)seen_add(&seen, &key);
    small_check_failover(small);
    enter(small, &frames[0], path);
    while (true) {
        struct frame *frame = &frames[path->length];
        if (frame->next == frame->count) {
            if (path->length == 0) {
                break;
            }
            path->length--;
            continue;
        }
        CHECK(path->length < DEPTH_MAX);
        const struct small_event *event = &frame->events[frame->next++];
        path->events[path->length++] = *event;
        small_load(small, &frame->snapshot);
        small_step(small, event);
        small_forget(small);
        path->transitions++;
        path->hand_overs += event->type == SMALL_HAND_OVER;
        small_key(small, &key);
        const uint64_t seen_before = seen.count;
        if (seen_add(&seen, &key)) {
            if (seen.count > seen_before) { /* It differs in more than its messages. */
                small_check_failover(small);
            }
            enter(small, &frames[path->length], path);
        } else {
            path->length--;
        }
    }
    seen_done(&seen);
    free(frames);
    small_done(small);
    free(small);
}

/* ---- printing a path that failed ---- */

static void tell(void *context, enum trace_level level, const char *line)
{
    const uint64_t *id = context;
    (void)level;
    printf("#        %" PRIu64 ": %s\n", *id, line);
}

static void tell_path(const struct small_budget *budget, const struct path *path)
{
    struct small *small = memory_new(1, sizeof *small);
    char line[128];
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    small_init(small, budget, tell);
    for (size_t i = 0; i < path->length; i++) {
        small_describe(small, &path->events[i], line, sizeof line);
        printf("# %3zu  %s\n", i + 1, line);
        small_step(small, &path->events[i]);
        small_forget(small);
    }
    small_check_failover(small);
    small_done(small);
    free(small);
}

/* ---- cases ---- */

static void every_order_is_safe(void **state)
{
    const struct small_budget *budget = *state;
    printf("# %s, then %u elections, %u entries, %u crashes, %u heartbeats, %u reads, "
           "%u compactions, %u changes, %u losses, %u hand-overs",
           budget->led ? "server 1 leads" : "new servers", budget->elections, budget->entries,
           budget->crashes, budget->heartbeats, budget->reads, budget->compactions, budget->changes,
           budget->losses, budget->hand_overs);
    (void)fflush(stdout);
    struct path *path =
        mmap(NULL, sizeof *path, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(path != MAP_FAILED);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0) {
        /* Without this, the search would continue after its parent was stopped. */
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        search(budget, path);
        _exit(0);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    printf(": %" PRIu64 " states, %" PRIu64 " transitions, up to %" PRIu64 " events\n",
           path->states, path->transitions, path->depth);
    if (status != 0) {
        tell_path(budget, path);
    }
    assert_int_equal(status, 0);
    /* A search without committed entries would prove nothing. */
    assert_true(budget->elections == 0 || path->committed > 0);
    assert_true(budget->hand_overs == 0 || path->hand_overs > 0);
    (void)munmap(path, sizeof *path);
}

static uint8_t scope_number(const char *text)
{
    unsigned long number = strtoul(text, NULL, 10);
    CHECK(number <= 4);
    return (uint8_t)number;
}

#define SCOPE(...)                                                                                 \
    .test_func = every_order_is_safe, .initial_state = (&(struct small_budget){__VA_ARGS__})

int main(int argc, char **argv)
{
    struct small_budget chosen = {.elections = 0};
    if (argc >= 7 && argc <= 12) {
        chosen = (struct small_budget){
            .led = scope_number(argv[1]) > 0,
            .elections = scope_number(argv[2]),
            .entries = scope_number(argv[3]),
            .crashes = scope_number(argv[4]),
            .heartbeats = scope_number(argv[5]),
            .reads = scope_number(argv[6]),
            .compactions = argc >= 8 ? scope_number(argv[7]) : 0,
            .changes = argc >= 9 ? scope_number(argv[8]) : 0,
            .losses = argc >= 10 ? scope_number(argv[9]) : 0,
            .witness = argc >= 11 ? scope_number(argv[10]) : 0,
            .hand_overs = argc >= 12 ? scope_number(argv[11]) : 0,
        };
        const struct CMUnitTest tests[] = {
            cmocka_unit_test_prestate(every_order_is_safe, &chosen),
        };
        return cmocka_run_group_tests_name("a scope of raft", tests, NULL, NULL);
    }
    const struct CMUnitTest tests[] = {
        {.name = "one_election_one_entry_and_a_crash_in_every_order_are_safe",
         SCOPE(.elections = 1, .entries = 1, .crashes = 1)},
        {.name = "a_second_election_and_an_entry_in_every_order_are_safe",
         SCOPE(.led = true, .elections = 1, .entries = 1)},
        {.name = "a_second_election_and_a_crash_in_every_order_are_safe",
         SCOPE(.led = true, .elections = 1, .crashes = 1)},
        {.name = "two_entries_and_a_crash_in_every_order_are_safe",
         SCOPE(.led = true, .entries = 2, .crashes = 1)},
        {.name = "an_entry_a_crash_and_heartbeats_in_every_order_are_safe",
         SCOPE(.led = true, .entries = 1, .crashes = 1, .heartbeats = 1)},
        {.name = "a_read_and_a_second_election_in_every_order_are_safe",
         SCOPE(.led = true, .elections = 1, .reads = 1)},
        {.name = "a_compaction_a_crash_and_heartbeats_in_every_order_are_safe",
         SCOPE(.led = true, .crashes = 1, .heartbeats = 1, .compactions = 1)},
        {.name = "a_compaction_and_a_second_election_in_every_order_are_safe",
         SCOPE(.led = true, .elections = 1, .compactions = 1)},
        {.name = "a_change_of_the_membership_and_a_snapshot_in_every_order_are_safe",
         SCOPE(.led = true, .compactions = 1, .changes = 1)},
        {.name = "a_change_of_the_membership_and_a_crash_in_every_order_are_safe",
         SCOPE(.led = true, .crashes = 1, .changes = 1)},
        {.name = "a_change_of_the_membership_and_an_election_in_every_order_are_safe",
         SCOPE(.led = true, .elections = 1, .changes = 1)},
        {.name = "a_lost_log_and_a_second_election_in_every_order_are_safe",
         SCOPE(.led = true, .elections = 1, .losses = 1)},
        {.name = "any_server_may_be_lost_while_a_witness_copies_a_snapshot",
         SCOPE(.led = true, .entries = 1, .compactions = 1, .witness = 3)},
        {.name = "any_server_may_be_lost_during_an_election_with_a_witness",
         SCOPE(.led = true, .elections = 1, .witness = 3)},
        {.name = "a_hand_over_and_a_crash_in_every_order_are_safe",
         SCOPE(.led = true, .crashes = 1, .witness = 1, .hand_overs = 1)},
        {.name = "a_hand_over_and_an_entry_in_every_order_are_safe",
         SCOPE(.led = true, .entries = 1, .witness = 1, .hand_overs = 1)},
    };
    return cmocka_run_group_tests_name("every order of a small raft", tests, NULL, NULL);
}
