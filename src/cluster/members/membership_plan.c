/*
 * Applies the edits to a copy of the membership, one by one, and counts the voters of the old and
 * the new set. While voters change, decisions need a quorum of both (Raft paper, 6).
 *
 * A voter whose address changes is not ready until it responds at the new address. The leader knows
 * that for itself, and for a member that it has already reached there.
 *
 * Raft allows a change that loses the quorum, but it could never be committed, and the cluster
 * would stall. So it is refused unless the operator forces it.
 */
#include "cluster/members/membership_plan.h"

#include "base/address_list.h"
#include "base/assert.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

struct draft {
    const struct plan_question *question;
    struct raft_membership wanted;
    bool moved[RAFT_MEMBERS_MAX]; /* for each present member: its address changes, and it may not
                                     answer at the new address yet */
    uint64_t lagging; /* the id of a learner that is promoted although it is not ready, 0: none */
    char *sentence;
};

__attribute__((format(printf, 3, 4))) static int say(struct draft *draft, int err,
                                                     const char *format, ...);

static int say(struct draft *draft, int err, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(draft->sentence, PLAN_SENTENCE_SIZE, format, arguments);
    va_end(arguments);
    return err;
}

static const size_t nowhere = SIZE_MAX;

static size_t place_of(const struct raft_membership *membership, uint64_t id)
{
    for (size_t i = 0; i < membership->count; i++) {
        if (membership->members[i].id == id) {
            return i;
        }
    }
    return nowhere;
}

static bool is_ready(const struct draft *draft, uint64_t id)
{
    size_t place = place_of(draft->question->present, id);
    return place != nowhere && draft->question->views[place].reachable &&
           draft->question->views[place].caught_up && !draft->moved[place];
}

/* ---- edits ---- */

/* Rejects an address that a member cannot have. */
static int check_address(struct draft *draft, const struct membership_edit *edit)
{
    char client[ADDRESS_SIZE_MAX];
    if (address_add_port(edit->address, draft->question->client_port_offset, client) != 0) {
        return say(draft, KV_ERR_INVALID,
                   "%s cannot be used: the client port is its port plus %" PRIu32
                   ", which must not exceed 65535",
                   edit->address, draft->question->client_port_offset);
    }
    for (size_t i = 0; i < draft->wanted.count; i++) {
        if (strcmp(draft->wanted.members[i].address, edit->address) == 0) {
            return say(draft, KV_ERR_INVALID, "%s is the address of node %" PRIu64 "%s",
                       edit->address, draft->wanted.members[i].id,
                       edit->operation == EDIT_MOVE
                           ? ""
                           : "; use `member replace` to replace that server");
        }
    }
    return 0;
}

void membership_add_learner(struct raft_membership *wanted, uint64_t id, const char *address,
                            bool is_kept)
{
    size_t place = wanted->count;
    while (place > 0 && wanted->members[place - 1].id > id) {
        wanted->members[place] = wanted->members[place - 1];
        place--;
    }
    wanted->members[place] = (struct raft_member){.id = id, .keep_learner = is_kept};
    (void)snprintf(wanted->members[place].address, sizeof wanted->members[place].address, "%s",
                   address);
    wanted->count++;
}

static int add(struct draft *draft, const struct membership_edit *edit)
{
    struct raft_membership *wanted = &draft->wanted;
    size_t place = place_of(wanted, edit->id);
    if (place != nowhere) {
        return say(draft, KV_ERR_INVALID, "node %" PRIu64 " is already a member, at %s", edit->id,
                   wanted->members[place].address);
    }
    if (wanted->count == RAFT_MEMBERS_MAX) {
        return say(draft, KV_ERR_INVALID, "a cluster has at most %d members", RAFT_MEMBERS_MAX);
    }
    int err = check_address(draft, edit);
    if (err != 0) {
        return err;
    }
    membership_add_learner(wanted, edit->id, edit->address, edit->operation == EDIT_ADD_KEPT);
    return 0;
}

static int promote(struct draft *draft, struct raft_member *member)
{
    if (member->voter) {
        return say(draft, KV_ERR_INVALID, "node %" PRIu64 " is already a voter", member->id);
    }
    member->voter = true;
    member->keep_learner = false;
    if (!is_ready(draft, member->id)) {
        draft->lagging = member->id;
    }
    return 0;
}

static int move(struct draft *draft, struct raft_member *member, const struct membership_edit *edit)
{
    if (strcmp(member->address, edit->address) == 0) {
        return say(draft, KV_ERR_INVALID, "node %" PRIu64 " is already at %s", member->id,
                   edit->address);
    }
    int err = check_address(draft, edit);
    if (err != 0) {
        return err;
    }
    memcpy(member->address, edit->address, sizeof edit->address);
    size_t place = place_of(draft->question->present, member->id);
    if (place != nowhere) {
        const char *answers_at = draft->question->views[place].address;
        draft->moved[place] = answers_at == NULL || strcmp(answers_at, edit->address) != 0;
    }
    return 0;
}

void membership_drop(struct raft_membership *membership, size_t place)
{
    membership->count--;
    memmove(&membership->members[place], &membership->members[place + 1],
            (membership->count - place) * sizeof membership->members[0]);
}

static int apply(struct draft *draft, const struct membership_edit *edit)
{
    if (edit->operation == EDIT_ADD_LEARNER || edit->operation == EDIT_ADD_KEPT) {
        return add(draft, edit);
    }
    size_t place = place_of(&draft->wanted, edit->id);
    if (place == nowhere) {
        return say(draft, KV_ERR_INVALID, "node %" PRIu64 " is not a member", edit->id);
    }
    if (edit->operation == EDIT_PROMOTE) {
        return promote(draft, &draft->wanted.members[place]);
    }
    if (edit->operation == EDIT_MOVE) {
        return move(draft, &draft->wanted.members[place], edit);
    }
    CHECK(edit->operation == EDIT_REMOVE);
    membership_drop(&draft->wanted, place);
    return 0;
}

/* ---- counting ---- */

static struct admin_voters count_voters(const struct draft *draft,
                                        const struct raft_membership *membership)
{
    struct admin_voters voters = {.count = 0};
    for (size_t i = 0; i < membership->count; i++) {
        if (membership->members[i].voter) {
            voters.count++;
            voters.ready += is_ready(draft, membership->members[i].id);
        }
    }
    voters.quorum = voters.count / 2 + 1;
    return voters;
}

/* A new member counts as a data member, because its role is not known yet. */
static uint32_t count_data_voters(const struct draft *draft,
                                  const struct raft_membership *membership)
{
    uint32_t count = 0;
    for (size_t i = 0; i < membership->count; i++) {
        const size_t place = place_of(draft->question->present, membership->members[i].id);
        count += membership->members[i].voter &&
                 (place == nowhere || !draft->question->views[place].is_witness);
    }
    return count;
}

/* Whether a voter in `from` is no voter in `to`. */
static bool some_leave(const struct raft_membership *from, const struct raft_membership *to)
{
    for (size_t i = 0; i < from->count; i++) {
        size_t place = place_of(to, from->members[i].id);
        if (from->members[i].voter && (place == nowhere || !to->members[place].voter)) {
            return true;
        }
    }
    return false;
}

static int check_members(struct draft *draft, const struct admin_plan *plan)
{
    const struct raft_membership *present = draft->question->present;
    size_t meanwhile = draft->wanted.count;
    if (plan->after.count == 0) {
        return say(draft, KV_ERR_INVALID, "no voter would be left: a cluster needs at least one");
    }
    if (count_data_voters(draft, &draft->wanted) == 0) {
        return say(draft, KV_ERR_INVALID,
                   "only witnesses would be left to vote: a cluster needs a data member");
    }
    for (size_t i = 0; i < present->count; i++) {
        const struct raft_member *before = &present->members[i];
        size_t place = place_of(&draft->wanted, before->id);
        meanwhile += before->voter && place == nowhere;
        if (before->voter && place != nowhere && !draft->wanted.members[place].voter) {
            return say(draft, KV_ERR_INVALID,
                       "node %" PRIu64
                       " cannot be removed and added again in one change: remove it first",
                       before->id);
        }
    }
    if (meanwhile > RAFT_MEMBERS_MAX) {
        return say(draft, KV_ERR_INVALID,
                   "the cluster would have %zu members during the change, but the limit is %d: "
                   "remove one first",
                   meanwhile, RAFT_MEMBERS_MAX);
    }
    return 0;
}

/* Rejects the change because too few voters in `membership` are ready. The sentence names those
 * that are not. */
static int refuse(struct draft *draft, const char *when, const struct raft_membership *membership,
                  const struct admin_voters *voters)
{
    char missing[128] = "";
    size_t size = 0;
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        if (member->voter && !is_ready(draft, member->id) && size < sizeof missing) {
            int more = snprintf(missing + size, sizeof missing - size, "%s%" PRIu64,
                                size == 0 ? "" : ", ", member->id);
            size += more > 0 ? (size_t)more : 0;
        }
    }
    return say(draft, KV_ERR_REFUSED,
               "%s, a quorum needs %" PRIu32 " of %" PRIu32 " voters, but only %" PRIu32
               " would be reachable and caught up (unavailable: node %s)",
               when, voters->quorum, voters->count, voters->ready, missing);
}

static int check_quorums(struct draft *draft, const struct admin_plan *plan)
{
    const struct raft_membership *present = draft->question->present;
    const struct admin_voters old = count_voters(draft, present);
    if (draft->lagging != 0) {
        size_t place = place_of(present, draft->lagging);
        bool lags = place != nowhere && draft->question->views[place].reachable;
        return say(draft, KV_ERR_REFUSED,
                   "node %" PRIu64 " %s, so as a voter it would weaken the quorum", draft->lagging,
                   lags ? "has not caught up yet" : "is not reachable");
    }
    if (plan->after.ready < plan->after.quorum) {
        return refuse(draft, "after the change", &draft->wanted, &plan->after);
    }
    if (plan->joint && old.ready < old.quorum) {
        return refuse(draft, "during the change", present, &old);
    }
    /* `member replace` at the same address removes the old member while it adds the new one. */
    if (draft->wanted.count < present->count && plan->after.count > 1 &&
        count_data_voters(draft, &draft->wanted) == 1 && count_data_voters(draft, present) > 1) {
        return say(draft, KV_ERR_REFUSED,
                   "only one data voter would be left, and a witness cannot take over from it: add "
                   "a data member first, or use `member replace`");
    }
    return 0;
}

int membership_plan_make(const struct plan_question *question, struct admin_plan *ret_plan,
                         char sentence[PLAN_SENTENCE_SIZE])
{
    CHECK(!question->present->joint);
    struct draft draft = {.question = question, .wanted = *question->present, .sentence = sentence};
    struct admin_plan plan = {.before = count_voters(&draft, question->present)};
    for (size_t i = 0; i < question->edit_count; i++) {
        int err = apply(&draft, &question->edits[i]);
        if (err != 0) {
            return err;
        }
    }
    plan.wanted = draft.wanted;
    plan.after = count_voters(&draft, &draft.wanted);
    plan.joint = some_leave(question->present, &draft.wanted) ||
                 some_leave(&draft.wanted, question->present);
    int err = check_members(&draft, &plan);
    if (err != 0) {
        return err;
    }
    *ret_plan = plan;
    sentence[0] = '\0';
    return question->force ? 0 : check_quorums(&draft, &plan);
}
