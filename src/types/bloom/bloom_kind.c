#include "types/bloom/bloom_kind.h"

/* Returns the number of items, as BF.CARD does. */
static uint64_t length(const struct collection *collection)
{
    const struct bloom bloom = bloom_of(&collection->elements);
    return bloom_totals(&bloom).items;
}

/* A filter does not store its items, so the console shows the header and the blocks. */
static struct shown_element show(const struct element *element)
{
    return (struct shown_element){
        .content = string_value_of_bytes(element->value),
        .has_name = true,
        .name = slice_of_string(words_number(element) == 0 ? "header" : "bits"),
    };
}

static const struct value_transfer transfer = {
    .module_version = BLOOM_RDB_VERSION,
    .read_module = ON_SERVER(bloom_read_module),
    .dump = ON_SERVER(bloom_dump),
    .dump_size = ON_SERVER(bloom_dump_size),
    .fingerprint = ON_SERVER(bloom_part_fingerprint),
    .forms = {{.word = "mbbloom--",
               .width = 1,
               .prepare = ON_SERVER(bloom_prepare_load),
               .load = ON_SERVER(bloom_load)}},
    .emit_diff = ON_SERVER(bloom_emit_diff),
};

const struct value_kind bloom_kind = {
    .name = "MBbloom--",
    .noun = "a Bloom filter",
    .group = "bloom",
    .read_command = "bf.scandump",
    .read_arguments = " 1",
    .shape = {.is_sorted = true, .has_values = true, .has_words = true},
    .length = ON_SERVER(length),
    .is_sound = ON_SERVER(bloom_is_sound),
    .module = "MBbloom--",
    .module_name = "bf",
    .show = ON_SERVER(show),
    .transfer = &transfer,
};
