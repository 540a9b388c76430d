/* Compares, merges and patches the types whose elements have names. The functions are declared in
 * repair.h. */
#include "base/hash.h"
#include "store/values/string_value.h"
#include "types/transfer.h"

/* The names of the members that may differ between two collections. A name may come twice. */
struct names {
    const struct value_repair *repair;
    struct elements_diff diff;
};

static void names_begin(struct names *names, const struct collection *a, const struct collection *b)
{
    names->repair = value_transfer(a->type)->repair;
    elements_diff_begin(&names->diff, &a->elements, &b->elements);
}

static bool names_next(struct names *names, struct slice *ret_name)
{
    struct elements_diff *diff = &names->diff;
    if (!elements_diff_next(diff)) {
        return false;
    }
    const struct element *element =
        diff->before.has_element ? &diff->before.element : &diff->after.element;
    *ret_name = names->repair->name_of != NULL ? names->repair->name_of(element) : element->key;
    return true;
}

/* Ignores the expiry. */
static bool are_equal(const struct member *a, const struct member *b)
{
    return a->exists == b->exists &&
           (!a->exists ||
            (a->score == b->score && element_value_compare(a->value, b->value, false) == 0));
}

bool members_are_equal(const struct collection *a, const struct collection *b, bool with_expiries)
{
    if (a->expired_ms == 0 && b->expired_ms == 0 &&
        elements_count(&a->elements) != elements_count(&b->elements)) {
        return false;
    }
    struct names names;
    names_begin(&names, a, b);
    for (struct slice name; names_next(&names, &name);) {
        const struct member first = names.repair->get(a, name);
        const struct member second = names.repair->get(b, name);
        if (!are_equal(&first, &second) ||
            (with_expiries && first.expires_ms != second.expires_ms)) {
            return false;
        }
    }
    return true;
}

void members_patch(struct patcher *patcher, const struct collection *intended,
                   const struct collection *present)
{
    struct names names;
    names_begin(&names, present, intended);
    for (struct slice name; !patcher->is_stopped && names_next(&names, &name);) {
        const struct member wanted = names.repair->get(intended, name);
        const struct member found = names.repair->get(present, name);
        if (!are_equal(&wanted, &found) || wanted.expires_ms != found.expires_ms) {
            names.repair->patch_member(patcher, name, &wanted, !found.exists);
        }
    }
}

static void note_conflict(struct conflicts *conflicts, struct slice name, bool is_open)
{
    const uint32_t hash = (uint32_t)hash_bytes(name.data, name.size) | 1;
    uint32_t *slot = NULL;
    for (size_t i = 0; i < sizeof conflicts->hashes / sizeof conflicts->hashes[0]; i++) {
        conflicts->hashes[i] = conflicts->hashes[i] == hash ? 0 : conflicts->hashes[i];
        slot = conflicts->hashes[i] == 0 ? &conflicts->hashes[i] : slot;
    }
    if (is_open && slot != NULL) {
        *slot = hash;
    }
    conflicts->has_others |= is_open && slot == NULL;
}

/* After a conflict the member follows the trial, so that a counter never catches up with it. */
static bool merge_member(const struct value_merge *merge, struct slice name,
                         struct collection *result)
{
    const struct value_repair *repair = value_transfer(result->type)->repair;
    const struct member before = repair->get(&merge->before, name);
    const struct member after = repair->get(&merge->after, name);
    const struct member intended = repair->get(&merge->intended, name);
    const struct member trial = repair->get(&merge->trial, name);
    const bool is_written = !are_equal(&before, &after);
    const bool is_lost = intended.exists && !are_equal(&intended, &before);
    struct member merged = trial;
    bool is_merged = true;
    if (merge->is_guarded && !merge->takes && is_lost && !are_equal(&intended, &trial)) {
        merged = intended;
        is_merged = false;
    } else if (!after.exists && is_written) {
        /* A range removal may have matched the member only because the mistake changed it. */
        is_merged = !is_lost || !trial.exists || merge->returns_taken;
        merged = is_merged ? after : trial;
    } else if (!trial.exists) {
        merged = merge->names_removals ? trial : intended;
        is_merged = !is_written;
    } else if (!are_equal(&after, &trial) && (is_written || !are_equal(&intended, &trial))) {
        /* If the real write did not find the member, its client knows that nothing changed. */
        merged = after.exists ? trial : intended;
        is_merged = !after.exists;
    } else if (after.expires_ms != before.expires_ms) {
        is_merged = !expires_sooner(after.expires_ms, trial.expires_ms);
        merged.expires_ms = is_merged ? after.expires_ms : trial.expires_ms;
    }
    if (!is_merged || are_equal(&merged, &after)) {
        note_conflict(merge->conflicts, name, !is_merged);
    }
    repair->set(result, name, &merged);
    return is_merged;
}

/* Only the trial tells whether a trim would have removed a member that the mistake has changed. */
bool members_need_trial(const struct value_merge *merge)
{
    struct names names;
    names_begin(&names, &merge->before, &merge->after);
    for (struct slice name; names_next(&names, &name);) {
        const struct member before = names.repair->get(&merge->before, name);
        const struct member intended = names.repair->get(&merge->intended, name);
        if (intended.exists && !are_equal(&intended, &before)) {
            return true;
        }
    }
    return false;
}

static bool trial_has_shrunk(const struct value_merge *merge)
{
    return elements_count(&merge->trial.elements) < elements_count(&merge->intended.elements);
}

bool members_merge(struct value_merge *merge)
{
    const struct collection *const runs[2][2] = {{&merge->before, &merge->after},
                                                 {&merge->intended, &merge->trial}};
    struct collection result;
    bool is_merged = true;
    CHECK(collection_open(merge->map, merge->key, merge->trial.type, &result));
    /* Members that only the trial has popped or trimmed are kept, so its changes are skipped. */
    for (size_t i = 0; i < (merge->takes && trial_has_shrunk(merge) ? 1 : 2); i++) {
        struct names names;
        names_begin(&names, runs[i][0], runs[i][1]);
        for (struct slice name; names_next(&names, &name);) {
            is_merged &= merge_member(merge, name, &result);
        }
    }
    collection_close(merge->map, &result);
    return is_merged;
}
