/* A list has one canonical form, so the order of the commands that built it does not matter. */
#include "search/state/definitions/synonyms.h"

#include "base/pause.h"
#include "base/sorter.h"

bool synonyms_next(struct reader *stored, struct synonym *ret_synonym)
{
    if (stored->left == 0) {
        return false;
    }
    struct reader names = reader_of(reader_sized(stored));
    const struct slice term = reader_sized(&names);
    const uint64_t revision_min = reader_u64(stored);
    stored->failed = stored->failed || names.failed;
    if (stored->failed) {
        return false;
    }
    *ret_synonym = (struct synonym){slice_of(names.at, names.left), term, revision_min};
    return true;
}

static void put_synonym(const struct synonym *synonym, struct buf *list)
{
    buf_put_u32(list, (uint32_t)(sizeof(uint32_t) + synonym->term.size + synonym->group.size));
    buf_put_sized(list, synonym->term);
    buf_append_slice(list, synonym->group);
    buf_put_u64(list, synonym->revision_min);
    pause_point(PAUSE_COMPARE + synonym->term.size + synonym->group.size);
}

static int compare_by_term(const void *first, const void *second, void *)
{
    const struct synonym *a = first;
    const struct synonym *b = second;
    const int order = slice_compare(a->term, b->term);
    return order != 0 ? order : slice_compare(a->group, b->group);
}

static bool is_option(struct slice word)
{
    return slice_is_word(word, "skipinitialscan");
}

bool synonym_lists_agree(struct slice first, struct slice second)
{
    struct reader rests[2] = {reader_of(first), reader_of(second)};
    struct synonym a;
    struct synonym b;
    bool agree = first.size == second.size;
    while (agree && synonyms_next(&rests[0], &a)) {
        agree = synonyms_next(&rests[1], &b) && compare_by_term(&a, &b, NULL) == 0;
    }
    return agree;
}

/* ---- building ---- */

void synonym_list_fail_too_large(struct search_error *error)
{
    search_error_set(error, "ERR the synonyms of an index are limited to %d bytes",
                     SYNONYM_LIST_SIZE_MAX);
}

/* The synonyms that a command adds. */
struct additions {
    struct sorter sorter;
    struct buf terms; /* in lower case. It never grows, since the sorter points into it. */
    struct search_error *error;
};

static void additions_init(struct additions *additions, struct reader words,
                           struct search_error *error)
{
    *additions = (struct additions){.error = error};
    sorter_init(&additions->sorter, sizeof(struct synonym), compare_by_term, NULL, SIZE_MAX);
    (void)buf_reserve(&additions->terms, words.left + 1);
}

static void add_synonym(struct additions *additions, struct synonym synonym)
{
    if (synonym.term.size > SYNONYM_WORD_SIZE_MAX || synonym.group.size > SYNONYM_WORD_SIZE_MAX) {
        search_error_set(additions->error,
                         "ERR a synonym and the name of its group are each limited to %d bytes",
                         SYNONYM_WORD_SIZE_MAX);
        return;
    }
    uint8_t *lower = buf_extend(&additions->terms, synonym.term.size);
    for (size_t i = 0; i < synonym.term.size; i++) {
        const uint8_t byte = synonym.term.data[i];
        lower[i] = byte >= 'A' && byte <= 'Z' ? (uint8_t)(byte - 'A' + 'a') : byte;
    }
    synonym.term.data = lower;
    sorter_add(&additions->sorter, &synonym);
}

/* Merges the additions into a list, and frees them. An addition replaces an equal entry. */
static bool additions_merge(struct additions *additions, struct slice list, struct buf *merged)
{
    struct reader rest = reader_of(list);
    struct synonym old;
    struct synonym last = {0};
    bool has_old = synonyms_next(&rest, &old);
    sorter_begin(&additions->sorter);
    const struct synonym *new = sorter_next(&additions->sorter);
    while ((has_old || new != NULL) && merged->size <= SYNONYM_LIST_SIZE_MAX) {
        const bool is_new = !has_old || (new != NULL && compare_by_term(new, &old, NULL) <= 0);
        const struct synonym next = is_new ? *new : old;
        if (merged->size == 0 || compare_by_term(&last, &next, NULL) != 0) {
            put_synonym(&next, merged);
        }
        last = next;
        if (is_new) {
            new = sorter_next(&additions->sorter);
        } else {
            has_old = synonyms_next(&rest, &old);
        }
    }
    sorter_done(&additions->sorter);
    buf_done(&additions->terms);
    if (merged->size > SYNONYM_LIST_SIZE_MAX) {
        synonym_list_fail_too_large(additions->error);
    }
    return !search_has_failed(additions->error);
}

bool synonym_list_update(struct slice list, struct reader arguments, uint64_t revision,
                         struct buf *updated, struct search_error *error)
{
    struct synonym synonym = {.group = reader_sized(&arguments)};
    struct reader after_option = arguments;
    if (is_option(reader_sized(&after_option))) {
        synonym.revision_min = revision;
        arguments = after_option;
    }
    struct additions additions;
    additions_init(&additions, arguments, error);
    while (arguments.left > 0 && !arguments.failed) {
        synonym.term = reader_sized(&arguments);
        add_synonym(&additions, synonym);
    }
    return additions_merge(&additions, list, updated);
}

bool synonym_list_from_pairs(struct reader pairs, struct buf *list, struct search_error *error)
{
    struct additions additions;
    additions_init(&additions, pairs, error);
    while (pairs.left > 0 && !pairs.failed) {
        struct synonym synonym = {.group = reader_sized(&pairs)};
        synonym.term = reader_sized(&pairs);
        add_synonym(&additions, synonym);
    }
    if (pairs.failed) {
        search_error_set(error, "ERR each group must be followed by one term");
    }
    return additions_merge(&additions, slice_of(NULL, 0), list);
}

/* ---- commands ---- */

void synonym_list_put_pairs(struct slice list, struct buf *pairs)
{
    struct reader rest = reader_of(list);
    for (struct synonym synonym; synonyms_next(&rest, &synonym);) {
        buf_put_sized(pairs, synonym.group);
        buf_put_sized(pairs, synonym.term);
    }
}

/* Returns 0 if one command can add both. */
static int compare_commands(const struct synonym *a, const struct synonym *b)
{
    const int order = slice_compare(a->group, b->group);
    return order != 0 ? order : (a->revision_min != 0) - (b->revision_min != 0);
}

/* A term that is spelled like the option comes last, where it cannot be mistaken for it. */
static int compare_by_command(const void *first, const void *second, void *)
{
    const struct synonym *a = first;
    const struct synonym *b = second;
    int order = compare_commands(a, b);
    order = order != 0 ? order : is_option(a->term) - is_option(b->term);
    return order != 0 ? order : slice_compare(a->term, b->term);
}

void synonym_list_put_commands(struct slice list, struct slice index, bool may_skip_scan,
                               struct buf *commands)
{
    struct reader rest = reader_of(list);
    struct sorter sorter;
    struct buf words = {0};
    sorter_init(&sorter, sizeof(struct synonym), compare_by_command, NULL, SIZE_MAX);
    for (struct synonym synonym; synonyms_next(&rest, &synonym);) {
        synonym.revision_min = may_skip_scan ? synonym.revision_min : 0;
        sorter_add(&sorter, &synonym);
    }
    sorter_begin(&sorter);
    for (const struct synonym *next = sorter_next(&sorter); next != NULL;) {
        const struct synonym first = *next;
        buf_clear(&words);
        buf_put_sized(&words, slice_of_string("FT.SYNUPDATE"));
        buf_put_sized(&words, index);
        buf_put_sized(&words, first.group);
        if (first.revision_min != 0 || is_option(first.term)) {
            buf_put_sized(&words, slice_of_string("SKIPINITIALSCAN"));
        }
        for (; next != NULL && compare_commands(&first, next) == 0; next = sorter_next(&sorter)) {
            buf_put_sized(&words, next->term);
        }
        buf_put_sized(commands, buf_slice(&words));
        pause_point(words.size);
    }
    sorter_done(&sorter);
    buf_done(&words);
}
