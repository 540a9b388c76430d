#include "search/state/suggestions/summaries.h"

#include "base/hash.h"

enum { PEAKS_SIZE_MAX = PEAK_SIZE * SUGGESTION_LENGTH_MAX };

/* The key of a block in `members`. */
struct block_key {
    uint8_t bytes[1 + SUGGESTION_KEY_SIZE_MAX];
    size_t size;
};

static struct slice set_block_key(struct block_key *block, uint8_t level, struct slice key)
{
    CHECK(key.size < sizeof block->bytes);
    block->bytes[0] = level;
    slice_copy(block->bytes + 1, key);
    block->size = 1 + key.size;
    return slice_of(block->bytes, block->size);
}

/* Returns the highest level at which a suggestion begins a block. */
static uint8_t height_of(struct slice key)
{
    uint8_t height = 0;
    for (uint64_t hash = hash_bytes(key.data, key.size);
         height < SUMMARY_LEVELS && hash % SUMMARY_FANOUT == 0; hash /= SUMMARY_FANOUT) {
        height++;
    }
    return height;
}

/* ---- reading ---- */

void summary_walk_begin(struct summary_walk *walk, const struct collection *dictionary,
                        uint8_t level, struct slice key)
{
    struct block_key block;
    walk->level = level;
    walk->tree = level == 0 ? &dictionary->elements : &dictionary->members;
    if (level == 0) {
        (void)elements_find(walk->tree, key, &walk->place);
    } else if (!elements_find(walk->tree, set_block_key(&block, level, key), &walk->place)) {
        elements_seek(walk->tree, elements_rank(walk->tree, &walk->place) - 1, &walk->place);
    }
}

bool summary_walk_next(struct summary_walk *walk, struct slice end, struct summary *ret_summary)
{
    const bool is_block = walk->level > 0;
    struct element element;
    if (!elements_next(walk->tree, &walk->place, &element) ||
        (is_block && element.key.data[0] != walk->level)) {
        return false;
    }
    const struct slice key = is_block ? slice_after(element.key, 1) : element.key;
    if (slice_compare(key, end) >= 0) {
        return false;
    }
    *ret_summary = (struct summary){
        .key = key,
        .value = element.value,
        .peaks = is_block ? element.value : slice_of(element.value.data, PEAK_SIZE),
    };
    return true;
}

/* Computes a block's value from the level below. Returns whether `members` has that value. */
static bool summarize(const struct collection *dictionary, struct slice block, uint64_t *reads,
                      uint8_t room[PEAKS_SIZE_MAX], struct slice *ret_value)
{
    const uint8_t level = block.data[0];
    struct elements_place place;
    struct element stored = {0};
    struct element next;
    const bool is_stored = elements_find(&dictionary->members, block, &place) &&
                           elements_next(&dictionary->members, &place, &stored);
    const bool has_next =
        elements_next(&dictionary->members, &place, &next) && next.key.data[0] == level;
    const struct slice end = has_next ? slice_after(next.key, 1) : summaries_end();

    const uint8_t *highest[SUGGESTION_LENGTH_MAX + 1] = {0}; /* the peak of each length */
    size_t longest = 0;
    struct summary_walk walk;
    summary_walk_begin(&walk, dictionary, (uint8_t)(level - 1), slice_after(block, 1));
    for (struct summary one; summary_walk_next(&walk, end, &one);) {
        for (size_t at = 0; at < one.peaks.size; at += PEAK_SIZE, ++*reads) {
            const uint8_t *peak = one.peaks.data + at;
            const uint8_t length = peak[SUGGESTION_SCORE_SIZE];
            if (highest[length] == NULL ||
                suggestion_get_score(peak) > suggestion_get_score(highest[length])) {
                highest[length] = peak;
            }
            longest = length > longest ? length : longest;
        }
    }
    size_t size = 0;
    for (size_t length = 1; length <= longest; length++) {
        if (highest[length] != NULL) {
            memcpy(room + size, highest[length], PEAK_SIZE);
            size += PEAK_SIZE;
        }
    }
    *ret_value = slice_of(room, size);
    return is_stored && slice_equal(stored.value, *ret_value);
}

/* ---- writing ---- */

/* Creates or corrects the block that begins at the key. Returns whether it has changed. */
static bool refresh(struct collection *dictionary, uint8_t level, struct slice key, uint64_t *reads)
{
    struct block_key room;
    const struct slice block = set_block_key(&room, level, key);
    uint8_t peaks[PEAKS_SIZE_MAX];
    struct slice value;
    if (summarize(dictionary, block, reads, peaks, &value)) {
        return false;
    }
    (void)elements_put(&dictionary->members, block, value);
    return true;
}

static void update(struct collection *dictionary, struct slice key, bool exists, uint64_t *reads)
{
    struct elements *members = &dictionary->members;
    const uint8_t height = height_of(key);
    for (uint8_t level = 1; level <= (uint8_t)SUMMARY_LEVELS; level++) {
        struct block_key room;
        const struct slice block = set_block_key(&room, level, key);
        if (level <= height && exists) {
            (void)refresh(dictionary, level, key, reads);
        } else if (level <= height) {
            (void)elements_delete(members, block);
        }
        /* The previous block covers the key, or has just been split or merged there. */
        struct elements_place place;
        (void)elements_find(members, block, &place);
        const struct element previous = elements_nth(members, elements_rank(members, &place) - 1);
        if (!refresh(dictionary, level, slice_after(previous.key, 1), reads) && level > height) {
            return;
        }
    }
}

static void build(struct collection *dictionary, uint64_t *reads)
{
    for (uint8_t level = 1; level <= (uint8_t)SUMMARY_LEVELS; level++) {
        (void)refresh(dictionary, level, slice_of(NULL, 0), reads);
    }
    struct elements_place place;
    elements_seek(&dictionary->elements, 0, &place);
    for (struct element element; elements_next(&dictionary->elements, &place, &element);) {
        if (height_of(element.key) > 0) {
            update(dictionary, element.key, true, reads);
        }
    }
}

void summaries_update(struct collection *dictionary, struct slice key, bool exists, uint64_t *reads)
{
    uint8_t room[RUN_SIZE_MAX];
    struct slice run;
    if (summaries_exist(dictionary)) {
        update(dictionary, key, exists, reads);
    } else if (!elements_as_run(&dictionary->elements, room, &run)) {
        build(dictionary, reads);
    }
}

/* ---- checking ---- */

/* Returns the number of blocks that begin at the key. */
static uint64_t check_blocks(const struct collection *dictionary, struct slice key, uint8_t height)
{
    for (uint8_t level = 1; level <= height; level++) {
        struct block_key block;
        uint8_t peaks[PEAKS_SIZE_MAX];
        struct slice value;
        uint64_t reads = 0;
        CHECK(summarize(dictionary, set_block_key(&block, level, key), &reads, peaks, &value));
    }
    return height;
}

void summaries_check(const struct collection *dictionary)
{
    uint64_t count = check_blocks(dictionary, slice_of(NULL, 0), SUMMARY_LEVELS);
    struct elements_place place;
    elements_seek(&dictionary->elements, 0, &place);
    for (struct element element; elements_next(&dictionary->elements, &place, &element);) {
        count += check_blocks(dictionary, element.key, height_of(element.key));
    }
    CHECK(count == elements_count(&dictionary->members));
}
