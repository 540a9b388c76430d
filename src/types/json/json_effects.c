/*
 * The commands that repeat changes of documents on a replica. JSON modules disagree about filters,
 * negative indexes, emptied documents and much else, so a replica gets values, not the client's
 * command. A small document is sent whole. For a large one, the commands have paths of names and
 * indexes from 0, and never remove the last child of a container.
 *
 * The commands are first collected in a plan, because a container is sent whole if that turns out
 * to be shorter. The recursion ends at PACKED_DEPTH_MAX.
 */
#include "base/amounts.h"
#include "base/pause.h"
#include "types/effects/compare.h"
#include "types/json/json_kind.h"
#include "types/json/path.h"
#include "types/json/printer.h"
#include "types/json/versions.h"

#include <inttypes.h>

enum {
    SMALL_SIZE_MAX = LIMIT(1024, 16),         /* of a document or a string that is sent whole */
    INSERTED_SIZE_MAX = LIMIT(64 * 1024, 64), /* An insertion is split when it has this size. */
    COMMAND_COST = 40,                        /* about the bytes of a command's name and headers */
    SUBSCRIPT_SIZE_MAX = 48,                  /* of an index or a slice in a path */
};

enum verb { VERB_SET, VERB_DEL, VERB_APPEND, VERB_INSERT, VERB_TRIM, VERB_STRAPPEND };

static const char *const verb_names[] = {"JSON.SET",       "JSON.DEL",     "JSON.ARRAPPEND",
                                         "JSON.ARRINSERT", "JSON.ARRTRIM", "JSON.STRAPPEND"};

struct plan {
    struct versions versions;
    struct buf path;
    struct buf commands; /* { verb u8 │ { argument after the key, sized } │ 0 u32 } */
    uint64_t count;      /* of commands */
    size_t key_size;
    size_t limit; /* of `commands` */
    enum { PLAN_FITS, PLAN_EXCEEDS_LIMIT, PLAN_NEEDS_RESTORE } state;
    bool replaces_root; /* Valkey then drops the key's expiry. */
};

/* ---- walking two containers ---- */

struct side {
    struct children children;
    struct child child; /* at `index`, unless `left` is 0 */
    uint64_t index;
    uint64_t left;
};

struct walk {
    struct side before;
    struct side after;
    struct slice runs; /* struct shared_run; without those that the walk has passed */
};

static void side_advance(struct side *side, uint64_t count)
{
    side->index += count;
    side->left -= count;
    if (side->left > 0 && count > 1) {
        children_begin(&side->children, side->children.document, side->children.container,
                       side->index);
    }
    CHECK(side->left == 0 || children_next(&side->children, &side->child));
    pause_point(PAUSE_COMPARE);
}

static void side_begin(struct side *side, struct document *document, const uint8_t *container)
{
    side->index = 0;
    side->left = container_length(document, container);
    children_begin(&side->children, document, container, 0);
    side_advance(side, 0);
}

static void walk_begin(struct walk *walk, struct versions *versions, const uint8_t *before,
                       const uint8_t *after, struct buf *runs)
{
    side_begin(&walk->before, &versions->before, before);
    side_begin(&walk->after, &versions->after, after);
    versions_list_runs(versions, before, after, runs);
    walk->runs = buf_slice(runs);
}

static void walk_advance(struct walk *walk, uint64_t count)
{
    side_advance(&walk->before, count);
    side_advance(&walk->after, count);
}

/* Skips the children that are known to be equal. Returns whether either side has more. */
static bool walk_continues(struct walk *walk)
{
    while (walk->runs.size > 0) {
        const struct shared_run *run = (const void *)walk->runs.data;
        const uint64_t index = walk->before.index;
        if (index < run->before + run->count) {
            if (index < run->before || index + run->after != walk->after.index + run->before) {
                break;
            }
            walk_advance(walk, run->before + run->count - index);
        }
        walk->runs = slice_of(run + 1, walk->runs.size - sizeof *run);
    }
    return walk->before.left > 0 || walk->after.left > 0;
}

static bool have_same_name(const struct child *a, const struct child *b)
{
    return a->name == NULL || slice_equal(packed_content(a->name), packed_content(b->name));
}

static bool is_unchanged(struct versions *versions, const uint8_t *before, const uint8_t *after);

/* Both sides have equally many children left. Consumes the walk. */
static bool is_rest_unchanged(struct versions *versions, struct walk *walk)
{
    for (; walk_continues(walk); walk_advance(walk, 1)) {
        if (!have_same_name(&walk->before.child, &walk->after.child) ||
            !is_unchanged(versions, walk->before.child.value, walk->after.child.value)) {
            return false;
        }
    }
    return true;
}

/* Unlike equality.h, this respects the order of members, and skips what the write has not touched.
 * It may report a change of a value that is only packed in another way, which is then sent again.
 */
static bool is_unchanged(struct versions *versions, const uint8_t *before, const uint8_t *after)
{
    if (versions_share(versions, before, after)) {
        return true;
    }
    if (packed_type(before) != packed_type(after) ||
        (!packed_is_large(before) && !packed_is_large(after))) {
        return false;
    }
    struct walk walk;
    struct buf runs = {0};
    walk_begin(&walk, versions, before, after, &runs);
    const bool is_equal = walk.before.left == walk.after.left && is_rest_unchanged(versions, &walk);
    buf_done(&runs);
    return is_equal;
}

/* ---- commands ---- */

static void begin_command(struct plan *plan, enum verb verb)
{
    buf_put_u8(&plan->commands, (uint8_t)verb);
    buf_put_sized(&plan->commands, buf_slice(&plan->path));
    plan->count++;
}

static void end_command(struct plan *plan)
{
    buf_put_u32(&plan->commands, 0);
    if (plan->state == PLAN_FITS && plan->commands.size > plan->limit) {
        plan->state = PLAN_EXCEEDS_LIMIT;
    }
}

static void put_number(struct plan *plan, uint64_t number)
{
    const size_t at = plan->commands.size;
    buf_put_u32(&plan->commands, 0);
    buf_print(&plan->commands, "%" PRIu64, number);
    put_u32(plan->commands.data + at, (uint32_t)(plan->commands.size - at - sizeof(uint32_t)));
}

static void put_value(struct plan *plan, const uint8_t *value)
{
    const size_t at = plan->commands.size;
    buf_put_u32(&plan->commands, 0);
    if (plan->state == PLAN_FITS &&
        !print_json(&plan->versions.after, value, least(plan->limit, STRING_SIZE_MAX),
                    &plan->commands)) {
        plan->state = plan->limit < STRING_SIZE_MAX ? PLAN_EXCEEDS_LIMIT : PLAN_NEEDS_RESTORE;
    }
    put_u32(plan->commands.data + at, (uint32_t)(plan->commands.size - at - sizeof(uint32_t)));
}

static void plan_set(struct plan *plan, const uint8_t *value)
{
    plan->replaces_root = plan->path.size == 1;
    begin_command(plan, VERB_SET);
    put_value(plan, value);
    end_command(plan);
}

static void plan_delete(struct plan *plan)
{
    begin_command(plan, VERB_DEL);
    end_command(plan);
}

/* Extends the path. Returns false if some module would misread it: they have no escapes in common,
 * and Valkey takes / and ~ in the name of a new member for parts of a JSON Pointer. */
static bool enter_member(struct plan *plan, const uint8_t *packed_name, bool is_new)
{
    const struct slice name = packed_content(packed_name);
    if (name.size == 0 || plan->path.size + name.size + SUBSCRIPT_SIZE_MAX > PATH_SIZE_MAX) {
        return false;
    }
    const uint8_t quote = memchr(name.data, '"', name.size) == NULL ? '"' : '\'';
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t byte = name.data[i];
        if (byte < ' ' || byte == '\\' || byte == quote ||
            (is_new && (byte == '/' || byte == '~'))) {
            return false;
        }
    }
    buf_print(&plan->path, "[%c%.*s%c]", quote, SLICE_ARGS(name), quote);
    return true;
}

/* ---- containers ---- */

/* The part of the plan that changes one container. */
struct attempt {
    const uint8_t *container; /* its new version */
    size_t path_size;
    size_t size; /* of the plan before it */
    uint64_t count;
    uint64_t checked_cost;
};

/* Whether the container's text is longer than the attempt's commands. Until the last call, that is
 * only checked whenever their cost has doubled. */
static bool is_worthwhile(struct plan *plan, struct attempt *attempt, bool is_last)
{
    const uint64_t further = minus(plan->count - attempt->count, 1);
    const uint64_t cost =
        plan->commands.size - attempt->size + further * (COMMAND_COST + plan->key_size);
    if (plan->state != PLAN_FITS || further == 0 ||
        cost <= (is_last ? 1 : 2) * attempt->checked_cost) {
        return plan->state == PLAN_FITS;
    }
    struct buf text = {0};
    const bool is_shorter = print_json(&plan->versions.after, attempt->container, cost, &text);
    buf_done(&text);
    attempt->checked_cost = cost;
    return !is_shorter;
}

static void plan_value(struct plan *plan, const uint8_t *before, const uint8_t *after);

/* New members are added at the end, so one that has moved is deleted and added again. This function
 * and plan_array return false if the container must be sent whole. */
static bool plan_object(struct plan *plan, struct walk *walk, struct attempt *attempt)
{
    const struct child *old = &walk->before.child;
    const struct child *new = &walk->after.child;
    while (walk_continues(walk) && walk->before.left > 0) {
        if (walk->after.left == 0 || !have_same_name(old, new)) {
            if (!enter_member(plan, old->name, false)) {
                return false;
            }
            plan_delete(plan);
            side_advance(&walk->before, 1);
        } else if (versions_share(&plan->versions, old->value, new->value)) {
            walk_advance(walk, 1);
        } else if (enter_member(plan, new->name, false)) {
            plan_value(plan, old->value, new->value);
            walk_advance(walk, 1);
        } else if (is_unchanged(&plan->versions, old->value, new->value)) {
            walk_advance(walk, 1);
        } else {
            return false;
        }
        plan->path.size = attempt->path_size;
        if (!is_worthwhile(plan, attempt, false)) {
            return false;
        }
    }
    if (walk->after.index == 0 && walk->before.index > 0) {
        return false; /* Some modules delete an emptied document. */
    }
    for (; walk->after.left > 0; side_advance(&walk->after, 1)) {
        if (!is_worthwhile(plan, attempt, false) || !enter_member(plan, new->name, true)) {
            return false;
        }
        plan_set(plan, new->value);
        plan->path.size = attempt->path_size;
    }
    return true;
}

/* Returns how many elements only the longer side has at this place. That is all of its surplus if
 * the rest is then equal, or else those up to the next equal element. */
static uint64_t count_unpaired(struct plan *plan, const struct walk *walk, bool may_be_all)
{
    struct walk trial = *walk;
    const bool has_grown = walk->after.left > walk->before.left;
    struct side *longer = has_grown ? &trial.after : &trial.before;
    const uint64_t paired = least(walk->before.left, walk->after.left);
    const uint64_t surplus = longer->left - paired;
    if (may_be_all || paired == 0) {
        side_advance(longer, surplus);
        if (is_rest_unchanged(&plan->versions, &trial)) {
            return surplus;
        }
        trial = *walk;
    }
    uint64_t count = 0;
    do {
        side_advance(longer, 1);
    } while (++count < surplus &&
             !is_unchanged(&plan->versions, trial.before.child.value, trial.after.child.value));
    return count;
}

/* The replica has the new elements before the walk's place, and the old ones from there on. */
static void plan_insertion(struct plan *plan, struct walk *walk, uint64_t count)
{
    while (count > 0 && plan->state == PLAN_FITS) {
        begin_command(plan, walk->before.left == 0 ? VERB_APPEND : VERB_INSERT);
        if (walk->before.left > 0) {
            put_number(plan, walk->after.index);
        }
        const size_t end = plan->commands.size + INSERTED_SIZE_MAX;
        for (; count > 0 && plan->commands.size < end; count--) {
            put_value(plan, walk->after.child.value);
            side_advance(&walk->after, 1);
        }
        end_command(plan);
    }
}

static void plan_removal(struct plan *plan, struct walk *walk, uint64_t count)
{
    const uint64_t index = walk->after.index;
    if (count == 1) {
        buf_print(&plan->path, "[%" PRIu64 "]", index);
        plan_delete(plan);
    } else if (index > 0 && count < walk->before.left) {
        buf_print(&plan->path, "[%" PRIu64 ":%" PRIu64 "]", index, index + count);
        plan_delete(plan);
    } else {
        begin_command(plan, VERB_TRIM);
        put_number(plan, index == 0 ? count : 0);
        put_number(plan, (index == 0 ? walk->before.left : index) - 1);
        end_command(plan);
    }
    side_advance(&walk->before, count);
}

/* One write inserts, removes or changes elements. A mixture gets a correct, but longer plan. */
static bool plan_array(struct plan *plan, struct walk *walk, struct attempt *attempt)
{
    const struct child *old = &walk->before.child;
    const struct child *new = &walk->after.child;
    while (walk_continues(walk)) {
        const bool is_paired = walk->before.left == walk->after.left;
        if (is_paired ? versions_share(&plan->versions, old->value, new->value)
                      : walk->before.left > 0 && walk->after.left > 0 &&
                            is_unchanged(&plan->versions, old->value, new->value)) {
            walk_advance(walk, 1);
            continue;
        }
        if (is_paired) {
            buf_print(&plan->path, "[%" PRIu64 "]", walk->after.index);
            plan_value(plan, old->value, new->value);
            walk_advance(walk, 1);
        } else if (walk->after.left > walk->before.left) {
            plan_insertion(plan, walk, count_unpaired(plan, walk, plan->count == attempt->count));
        } else {
            plan_removal(plan, walk, count_unpaired(plan, walk, plan->count == attempt->count));
        }
        plan->path.size = attempt->path_size;
        if (!is_worthwhile(plan, attempt, false)) {
            return false;
        }
    }
    return true;
}

static bool plan_container(struct plan *plan, const uint8_t *before, const uint8_t *after)
{
    if (packed_is_empty(after) || plan->path.size + SUBSCRIPT_SIZE_MAX > PATH_SIZE_MAX) {
        return is_unchanged(&plan->versions, before, after);
    }
    struct attempt attempt = {after, plan->path.size, plan->commands.size, plan->count, 0};
    struct walk walk;
    struct buf runs = {0};
    walk_begin(&walk, &plan->versions, before, after, &runs);
    const bool is_planned = (packed_type(after) == IS_ARRAY ? plan_array(plan, &walk, &attempt)
                                                            : plan_object(plan, &walk, &attempt)) &&
                            is_worthwhile(plan, &attempt, true);
    buf_done(&runs);
    plan->path.size = attempt.path_size;
    if (!is_planned) {
        plan->commands.size = attempt.size;
        plan->count = attempt.count;
    }
    return is_planned;
}

/* ---- values ---- */

/* Returns false unless a long string has only grown. Valkey would cut it at a NUL. */
static bool plan_suffix(struct plan *plan, struct slice before, struct slice after)
{
    if (before.size <= SMALL_SIZE_MAX || !slice_has_prefix(after, before) ||
        memchr(after.data, 0, after.size) != NULL) {
        return false;
    }
    struct buf suffix = {0};
    packed_put_string(&suffix, slice_after(after, before.size), slice_of(NULL, 0));
    begin_command(plan, VERB_STRAPPEND);
    put_value(plan, suffix.data);
    end_command(plan);
    buf_done(&suffix);
    return true;
}

static void plan_value(struct plan *plan, const uint8_t *before, const uint8_t *after)
{
    const bool is_planned =
        packed_type(before) == packed_type(after) &&
        (packed_is_container(after)
             ? plan_container(plan, before, after)
             : packed_type(after) == IS_STRING &&
                   plan_suffix(plan, packed_content(before), packed_content(after)));
    if (!is_planned) {
        plan_set(plan, after);
    }
}

static void plan_document(struct plan *plan, struct slice trail)
{
    struct versions *versions = &plan->versions;
    const uint8_t *before = document_root(&versions->before);
    const uint8_t *after = document_root(&versions->after);
    buf_put_u8(&plan->path, '$');
    if (before != NULL && document_size(&versions->after) > SMALL_SIZE_MAX) {
        versions_prepare(versions, trail);
        if (!versions_share(versions, before, after)) {
            plan_value(plan, before, after);
        }
    } else if (before == NULL || !is_unchanged(versions, before, after)) {
        plan_set(plan, after);
    }
}

static void emit_plan(struct emitter *out, struct emitter_key key, const struct plan *plan)
{
    for (struct reader rest = reader_of(buf_slice(&plan->commands)); rest.left > 0;) {
        emitter_key_command(out, verb_names[reader_u8(&rest)], key);
        for (struct slice argument; (argument = reader_sized(&rest)).size > 0;) {
            emitter_bytes(out, argument);
        }
    }
}

bool document_emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                        const struct item *after)
{
    struct plan plan = {.versions = {.before.collection = compared_collection(before, TYPE_JSON),
                                     .after.collection = collection_of_item(after, 0)},
                        .key_size = key.name.size,
                        .limit = out->limit};
    plan_document(&plan, buf_slice(&out->trail));
    if (plan.state == PLAN_FITS) {
        emit_plan(out, key, &plan);
    } else if (plan.state == PLAN_EXCEEDS_LIMIT) {
        (void)emitter_fits(out, (uint64_t)plan.limit + 1);
    }
    if (plan.replaces_root && before != NULL && after->facts.expires_ms != 0 &&
        after->facts.expires_ms == before->facts.expires_ms) {
        emit_expiry(out, key, after);
    }
    versions_done(&plan.versions);
    buf_done(&plan.path);
    buf_done(&plan.commands);
    return plan.state != PLAN_NEEDS_RESTORE;
}
