/*
 * Checks that a cluster with a witness survives the loss of any one server. The other two continue
 * from the present state, in one fixed order of events without further faults. Messages that were
 * in flight are dropped, because the search covers their delivery.
 */
#include "small.h"

#include "base/assert.h"

enum { STEPS_MAX = 400 }; /* enough for a hand-over to the lost server to time out */

/* Timers expire only when nothing else can happen. */
static const uint8_t priorities[] = {SMALL_STORE, SMALL_SAVE,      SMALL_INSTALL,   SMALL_DELIVER,
                                     SMALL_SENT,  SMALL_HAND_OVER, SMALL_HEARTBEAT, SMALL_EXPIRE};

static void drop_messages_to(struct small_world *world, size_t lost)
{
    size_t kept = 0;
    for (size_t i = 0; i < world->flight_count; i++) {
        if (world->flights[i].message.to != lost + 1) {
            world->flights[kept++] = world->flights[i];
        }
    }
    world->flight_count = kept;
}

static bool involves(const struct small_event *event, size_t server)
{
    const bool has_target = event->type == SMALL_SENT || event->type == SMALL_HAND_OVER;
    return event->server == server || (has_target && event->flight == server);
}

/* Of two events with the same priority, the server with the earlier clock goes first. */
static struct small_event next_event(const struct small *small, size_t lost)
{
    const struct small_server *servers = small->world.servers;
    struct small_event events[SMALL_EVENTS_MAX];
    const size_t count = small_events(small, events);
    const struct small_event *next = NULL;
    for (size_t rank = 0; rank < sizeof priorities && next == NULL; rank++) {
        for (const struct small_event *event = events; event < events + count; event++) {
            if (event->type == priorities[rank] && !involves(event, lost) &&
                (next == NULL ||
                 servers[event->server].clock_ms < servers[next->server].clock_ms)) {
                next = event;
            }
        }
    }
    CHECK(next != NULL);
    return *next;
}

/* Whether this data member leads the other survivor, and has committed its whole log, which has
 * every committed entry. small.c compares their contents. */
static bool serves(const struct small *small, size_t self, size_t other)
{
    const struct raft *raft = small->cores[self];
    return !small->world.servers[self].is_witness && raft_role(raft) == RAFT_LEADER &&
           raft_term(small->cores[other]) == raft_term(raft) &&
           raft_match_index(raft, other + 1) == raft_last_index(raft) &&
           raft_commit_index(raft) == raft_last_index(raft) &&
           raft_commit_index(raft) == small->world.committed.last;
}

static bool survives(struct small *small, size_t lost)
{
    const size_t a = (lost + 1) % SMALL_SERVERS;
    const size_t b = (lost + 2) % SMALL_SERVERS;
    TRACE(&small->traces[lost], TRACE_INFO, "is lost");
    small->world.flight_count = 0;
    for (size_t i = 0; i < STEPS_MAX; i++) {
        if (serves(small, a, b) || serves(small, b, a)) {
            return true;
        }
        small->world.left = (struct small_budget){.elections = 1, .heartbeats = 1, .hand_overs = 1};
        const struct small_event event = next_event(small, lost);
        small_step(small, &event);
        drop_messages_to(&small->world, lost);
    }
    return false;
}

void small_check_failover(struct small *small)
{
    if (small->world.left.witness == 0) {
        return;
    }
    struct small_snapshot snapshot;
    small_save(small, &snapshot);
    for (size_t lost = 0; lost < SMALL_SERVERS; lost++) {
        CHECK(survives(small, lost));
        small_load(small, &snapshot);
    }
}
