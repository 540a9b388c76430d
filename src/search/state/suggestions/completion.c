#include "search/state/suggestions/completion.h"

#include "base/amounts.h"
#include "search/state/suggestions/summaries.h"

#include <math.h>

enum match { MATCH_WHOLE, MATCH_PREFIX, MATCH_FUZZY };

/* A range of keys, or one suggestion. The slices belong to the dictionary. */
struct candidate {
    float relevance; /* of a range: an upper bound */
    uint8_t match;   /* enum match */
    uint8_t level;   /* 0: a suggestion. A range splits into entries of the level below. */
    struct slice key;
    union {
        struct slice end;   /* of a range; exclusive */
        struct slice value; /* of a suggestion */
    };
};

static bool spend(struct completion *completion, uint64_t work)
{
    completion->has_stopped =
        completion->has_stopped || !spend_work(completion->store, work, completion->reply);
    return !completion->has_stopped;
}

/* ---- the queue ---- */

static bool is_better(const struct candidate *a, const struct candidate *b)
{
    return a->relevance != b->relevance ? a->relevance > b->relevance
                                        : slice_compare(a->key, b->key) < 0;
}

static void push(struct buf *queue, const struct candidate *candidate)
{
    size_t at = queue->size / sizeof *candidate;
    (void)buf_extend(queue, sizeof *candidate);
    struct candidate *heap = (void *)queue->data;
    for (; at > 0 && is_better(candidate, &heap[(at - 1) / 2]); at = (at - 1) / 2) {
        heap[at] = heap[(at - 1) / 2];
    }
    heap[at] = *candidate;
}

static struct candidate pop(struct buf *queue)
{
    struct candidate *heap = (void *)queue->data;
    const struct candidate best = heap[0];
    queue->size -= sizeof best;
    const size_t count = queue->size / sizeof best;
    size_t at = 0;
    for (size_t child = 1; child < count; at = child, child = 2 * at + 1) {
        child += child + 1 < count && is_better(&heap[child + 1], &heap[child]);
        if (!is_better(&heap[child], &heap[count])) {
            break;
        }
        heap[at] = heap[child];
    }
    heap[at] = heap[count];
    return best;
}

/* ---- the ranges that match ---- */

/* A position between two suggestions. */
struct boundary {
    uint64_t rank;
    struct slice key; /* of the next suggestion, or summaries_end */
};

/* The beginning of the keys in a range. It has room for a prefix, one inserted character, and one
 * more byte. */
struct stem {
    uint8_t bytes[UTF8_SIZE_MAX * (SUGGESTION_LENGTH_MAX + 1) + 1];
    size_t size;
};

enum { BEFORE = -1, AFTER_WHOLE = 1, AFTER = UINT8_MAX };

/* Finds the position before the texts that begin with the stem, after those that equal it, or after
 * all of them. `side` is BEFORE, or the byte that leads there. */
static struct boundary locate(struct completion *completion, struct stem *stem, int side)
{
    const struct elements *elements = &completion->dictionary->elements;
    struct elements_place place;
    struct element next;
    (void)spend(completion, WORK_ELEMENT / 2);
    stem->bytes[stem->size] = (uint8_t)side;
    (void)elements_find(elements, slice_of(stem->bytes, stem->size + (side != BEFORE)), &place);
    const uint64_t rank = elements_rank(elements, &place);
    const bool has_next = elements_at(elements, &place, &next);
    return (struct boundary){.rank = rank, .key = has_next ? next.key : summaries_end()};
}

/* Keeps the first `size` bytes of the stem, and appends a part. */
static struct stem *extend(struct stem *stem, size_t size, struct slice part)
{
    memcpy(stem->bytes + size, part.data, part.size);
    stem->size = size + part.size;
    return stem;
}

static void add_range(struct completion *completion, struct boundary from, struct boundary to,
                      enum match match)
{
    struct candidate range = {
        .relevance = INFINITY, .match = (uint8_t)match, .level = 1, .key = from.key, .end = to.key};
    const int level_max = summaries_exist(completion->dictionary) ? SUMMARY_LEVELS + 1 : 1;
    for (uint64_t count = to.rank - from.rank;
         count / SUMMARY_FANOUT > 1 && range.level < level_max; count /= SUMMARY_FANOUT) {
        range.level++;
    }
    if (from.rank < to.rank) {
        push(&completion->queue, &range);
    }
}

static struct slice first_character(struct slice folded)
{
    return slice_of(folded.data, folded_character_size(folded.data[0]));
}

/*
 * Adds the texts that begin with the stem, whose last character is the first that differs from the
 * prefix. `rest` is the prefix from that position on, and has at least two characters. After the
 * stem, a text must have one of three tails, depending on the edit.
 */
static void add_edits(struct completion *completion, struct stem *stem, struct slice character,
                      struct slice rest)
{
    const size_t size = stem->size;
    const struct slice replaced = slice_after(rest, first_character(rest).size);
    struct slice tails[3]; /* shortest first */
    size_t count = 0;
    if (slice_has_prefix(replaced, character)) {
        tails[count++] = slice_after(replaced, character.size); /* The text lacks a character. */
    }
    tails[count++] = replaced;
    tails[count++] = rest; /* The text has an extra character. */
    for (size_t i = 0; i < count; i++) {
        bool is_covered = false;
        for (size_t shorter = 0; shorter < i; shorter++) {
            is_covered = is_covered || slice_has_prefix(tails[i], tails[shorter]);
        }
        if (is_covered) {
            continue;
        }
        const struct boundary from = locate(completion, extend(stem, size, tails[i]), BEFORE);
        if (slice_has_prefix(from.key, slice_of(stem->bytes, stem->size))) {
            add_range(completion, from, locate(completion, stem, AFTER), MATCH_FUZZY);
        }
    }
    stem->size = size;
}

/* Adds the texts whose first difference from the prefix is `size` bytes into it, and not in its
 * last character. Visits each character that occurs there in the dictionary. */
static void add_edits_at(struct completion *completion, struct slice prefix, size_t size)
{
    const struct slice same = slice_of(prefix.data, size);
    const struct slice rest = slice_after(prefix, size);
    struct stem stem = {0};
    struct boundary next = locate(completion, extend(&stem, 0, same), AFTER_WHOLE);
    const uint64_t end = locate(completion, &stem, AFTER).rank;
    while (next.rank < end && !completion->has_stopped) {
        const struct slice character = first_character(slice_after(next.key, size));
        (void)extend(&stem, size, character);
        if (!slice_has_prefix(rest, character)) {
            add_edits(completion, &stem, character, rest);
        }
        next = locate(completion, &stem, AFTER);
    }
}

void completion_begin(struct completion *completion, struct slice prefix, bool is_fuzzy)
{
    struct stem stem = {0};
    stem.size = case_fold_text(prefix, stem.bytes);
    completion->prefix_length = case_fold_length(prefix);
    const struct boundary first = locate(completion, &stem, BEFORE);
    const struct boundary longer = locate(completion, &stem, AFTER_WHOLE);
    const struct boundary end = locate(completion, &stem, AFTER);
    add_range(completion, first, longer, MATCH_WHOLE);
    add_range(completion, longer, end, MATCH_PREFIX);
    if (!is_fuzzy || prefix.size == 0) {
        return;
    }
    size_t size = 0;
    for (size_t i = 1; i < completion->prefix_length; i++) {
        add_edits_at(completion, slice_of(stem.bytes, stem.size), size);
        size += folded_character_size(stem.bytes[size]);
    }
    /* Any text matches that differs only from the last character on. */
    stem.size = size;
    add_range(completion, locate(completion, &stem, BEFORE), first, MATCH_FUZZY);
    add_range(completion, end, locate(completion, &stem, AFTER), MATCH_FUZZY);
}

/* ---- the best matches ---- */

/* Returns the relevance of a suggestion, or the best one in a block. IEEE 754 defines the result of
 * each step, so it is the same on all servers. */
static float relevance_of(struct slice peaks, enum match match, size_t prefix_length)
{
    static const double FUZZY_FACTOR = 0.1353352832366127; /* e^-2 */
    if (match == MATCH_WHOLE) {
        return (float)INT32_MAX;
    }
    float best = -INFINITY;
    for (size_t at = 0; at < peaks.size; at += PEAK_SIZE) {
        const size_t length = peaks.data[at + SUGGESTION_SCORE_SIZE];
        const uint64_t difference = larger(length, prefix_length) - least(length, prefix_length);
        float score = suggestion_get_score(peaks.data + at);
        score = match == MATCH_FUZZY ? (float)((double)score * FUZZY_FACTOR) : score;
        score = (float)((double)score / sqrt((double)(1 + difference)));
        best = score > best ? score : best;
    }
    return best;
}

static void split(struct completion *completion, const struct candidate *range)
{
    struct candidate part = {.match = range->match, .level = (uint8_t)(range->level - 1)};
    struct summary_walk walk;
    struct summary next = {0};
    summary_walk_begin(&walk, completion->dictionary, part.level, range->key);
    bool has_next = summary_walk_next(&walk, range->end, &next);
    for (part.key = range->key;
         has_next && spend(completion, WORK_ELEMENT_READ + 2 * next.peaks.size);
         part.key = next.key) {
        const struct summary summary = next;
        has_next = summary_walk_next(&walk, range->end, &next);
        part.relevance = relevance_of(summary.peaks, range->match, completion->prefix_length);
        if (part.level == 0) {
            part.key = summary.key;
            part.value = summary.value;
        } else {
            part.end = has_next ? next.key : range->end;
        }
        push(&completion->queue, &part);
    }
}

bool completion_next(struct completion *completion, struct suggestion *ret_suggestion)
{
    while (completion->queue.size > 0 && spend(completion, WORK_ELEMENT / 2)) {
        const struct candidate best = pop(&completion->queue);
        if (best.level == 0) {
            *ret_suggestion =
                suggestion_decode(&(struct element){.key = best.key, .value = best.value});
            ret_suggestion->score = best.relevance;
            return true;
        }
        split(completion, &best);
    }
    return false;
}

void completion_done(struct completion *completion)
{
    buf_done(&completion->queue);
}
