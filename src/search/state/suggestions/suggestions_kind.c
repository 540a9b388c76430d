#include "search/state/suggestions/suggestions_kind.h"

#include "base/number.h"
#include "search/state/suggestions/summaries.h"
#include "store/values/value_kind.h"
#include "types/effects/compare.h"

/* ---- replicas ---- */

static void emit_add(struct emitter *out, struct emitter_key key, const struct elements_diff *diff)
{
    const struct suggestion suggestion = suggestion_decode(&diff->after.element);
    char score[DOUBLE_TEXT_SIZE_MAX];
    emitter_key_command(out, "FT.SUGADD", key);
    emitter_bytes(out, suggestion.text);
    emitter_bytes(out, slice_of(score, number_format_double((double)suggestion.score, score)));
    if (suggestion.payload.size > 0) {
        emitter_word(out, "PAYLOAD");
        emitter_bytes(out, suggestion.payload);
    }
}

static void emit_remove(struct emitter *out, struct emitter_key key, const struct collection *,
                        const struct element *element)
{
    emitter_key_command(out, "FT.SUGDEL", key);
    emitter_bytes(out, suggestion_decode(element).text);
}

/* FT.SUGADD cannot remove a payload, and an FT.SUGDEL before it could delete the key and its TTL.
 */
static bool loses_payload(const struct item *before, const struct item *after)
{
    const struct collection old = collection_of_item(before, 0);
    const struct collection new = collection_of_item(after, 0);
    struct elements_diff diff;
    elements_diff_begin(&diff, &old.elements, &new.elements);
    while (elements_diff_next(&diff)) {
        if (diff.before.has_element && diff.after.has_element &&
            suggestion_decode(&diff.before.element).payload.size > 0 &&
            suggestion_decode(&diff.after.element).payload.size == 0) {
            return true;
        }
    }
    return false;
}

static bool emit_diff(struct emitter *out, struct emitter_key key, const struct item *before,
                      const struct item *after)
{
    return (before == NULL || !loses_payload(before, after)) &&
           compare_members(out, key, before, after);
}

/* ---- the row ---- */

static struct shown_element show(const struct element *element)
{
    const struct suggestion suggestion = suggestion_decode(element);
    return (struct shown_element){.content = string_value_of_bytes(suggestion.payload),
                                  .has_name = true,
                                  .name = suggestion.text,
                                  .has_score = true,
                                  .score = (double)suggestion.score};
}

static const struct value_transfer transfer = {
    .module_version = SUGGESTIONS_RDB_PAYLOADS,
    .read_module = ON_SERVER(suggestions_read_module),
    .dump = ON_SERVER(suggestions_dump),
    .forms = {{.word = "trietype0",
               .width = 3,
               .is_valid = ON_SERVER(suggestions_load_is_valid),
               .add = ON_SERVER(suggestions_load_one)}},
    .emit_diff = ON_SERVER(emit_diff),
    .emit_added = ON_SERVER(emit_add),
    .emit_removed = ON_SERVER(emit_remove),
};

const struct value_kind suggestions_kind = {
    .name = "trietype0",
    .noun = "a suggestion dictionary",
    .group = "suggestion",
    .read_command = "ft.sugget",
    .read_arguments = " \"\" max 1000000",
    .shape = {.is_sorted = true, .has_values = true, .second_tree = SECOND_TREE_INDEX},
    .length = ON_SERVER(collection_length),
    .check_index = ON_SERVER(summaries_check),
    .append = ON_SERVER(suggestions_append),
    .module = "trietype0",
    .module_name = SEARCH_MODULE,
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
