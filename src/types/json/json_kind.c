#include "types/json/json_kind.h"

#include "types/json/document.h"
#include "types/json/equality.h"

/* Returns the number of the root's children, or 1 for a scalar. */
static uint64_t length(const struct collection *collection)
{
    struct document document = {.collection = *collection};
    const uint8_t *root = document_root(&document);
    return packed_is_container(root) ? container_length(&document, root) : 1;
}

static const struct value_transfer transfer = {
    .module_version = JSON_RDB_TEXT,
    .read_module = ON_SERVER(document_read_module),
    .dump = ON_SERVER(document_dump),
    .dump_size = ON_SERVER(document_dump_size),
    .fingerprint = ON_SERVER(document_fingerprint),
    .emit_diff = ON_SERVER(document_emit_diff),
    .forms = {{.word = "rejson-rl",
               .width = 1,
               .is_single = true,
               .large = 1,
               .prepare = ON_SERVER(document_prepare_load),
               .load = ON_SERVER(document_load)}},
    .repair = SERVER_OBJECT(document_repair),
};

const struct value_kind json_kind = {
    .name = "ReJSON-RL",
    .noun = "a JSON document",
    .group = "json",
    .read_command = "json.get",
    .read_arguments = "",
    .event_class = EVENT_MODULE,
    .shape = {.is_sorted = true, .has_values = true},
    .length = ON_SERVER(length),
    .is_sound = ON_SERVER(document_is_sound),
    .module = "ReJSON-RL",
    .module_name = "ReJSON",
    .transfer = &transfer,
};
