#include "store/encoding/description.h"

#include "base/address_list.h"
#include "base/fixed_text.h"

/* ---- single items ---- */

void address_field(struct codec *codec, char address[ADDRESS_SIZE_MAX])
{
    struct slice text = codec->out != NULL ? slice_of_string(address) : (struct slice){0};
    codec_sized(codec, &text);
    if (codec->out == NULL) {
        char same[ADDRESS_SIZE_MAX];
        text_copy(address, ADDRESS_SIZE_MAX, text);
        codec_require(codec, strlen(address) == text.size &&
                                 (text.size == 0 || address_add_port(address, 0, same) == 0));
    }
}

static void machine_record_fields(struct codec *codec, struct machine_record *record)
{
    address_field(codec, record->name);
    codec_u64(codec, &record->version);
    codec_sized(codec, &record->certificate);
    codec_sized(codec, &record->keys);
    codec_flags(codec, &record->has_reported, NULL, NULL);
    codec_u64(codec, &record->installed);
    codec_sized(codec, &record->options);
    codec_require(codec, record->name[0] != '\0' && record->keys.size > 0 &&
                             record->keys.size % KEY_HASH_SIZE == 0 &&
                             record->keys.size <= (size_t)MACHINE_KEYS_MAX * KEY_HASH_SIZE &&
                             record->certificate.size <= DESCRIPTION_TEXT_SIZE_MAX &&
                             record->options.size <= DESCRIPTION_TEXT_SIZE_MAX);
}

void machine_record_encode(const struct machine_record *record, struct buf *out)
{
    struct machine_record copy = *record;
    struct codec codec = codec_encoder(out);
    machine_record_fields(&codec, &copy);
}

bool machine_record_decode(struct slice bytes, struct machine_record *ret_record)
{
    struct codec codec = codec_decoder(bytes);
    *ret_record = (struct machine_record){0};
    machine_record_fields(&codec, ret_record);
    return reader_finished(&codec.in);
}

void placement_fields(struct codec *codec, struct placement *placement)
{
    codec_enum(codec, &placement->shard, SHARDS_MAX);
    codec_u64(codec, &placement->id);
    codec_u64(codec, &placement->cluster_id);
    address_field(codec, placement->address);
    address_field(codec, placement->machine);
    codec_flags(codec, &placement->is_witness, NULL, NULL);
    codec_u32(codec, &placement->priority);
    codec_u32(codec, &placement->etcd_port);
    codec_require(codec, placement->id != 0 && placement->address[0] != '\0');
}

void placement_encode(const struct placement *placement, struct buf *out)
{
    struct placement copy = *placement;
    struct codec codec = codec_encoder(out);
    placement_fields(&codec, &copy);
}

bool placement_decode(struct slice bytes, struct placement *ret_placement)
{
    struct codec codec = codec_decoder(bytes);
    *ret_placement = (struct placement){0};
    placement_fields(&codec, ret_placement);
    return reader_finished(&codec.in);
}

/* ---- a copy of all items ---- */

static bool next_value(struct reader *items, enum description_kind kind, struct slice *ret_value)
{
    while (items->left > 0 && !items->failed) {
        const struct slice key = reader_sized(items);
        *ret_value = reader_sized(items);
        if (key.size > 0 && key.data[0] == kind) {
            return true;
        }
    }
    return false;
}

struct authorities description_authorities(struct slice description)
{
    struct reader items = reader_of(description);
    struct slice value;
    if (!next_value(&items, DESCRIPTION_AUTHORITIES, &value)) {
        return (struct authorities){0};
    }
    struct reader fields = reader_of(value);
    const uint64_t version = reader_u64(&fields);
    return (struct authorities){version, reader_bytes(&fields, fields.left)};
}

bool description_next_machine(struct reader *items, struct machine_record *ret_record)
{
    struct slice value;
    return next_value(items, DESCRIPTION_MACHINE, &value) &&
           machine_record_decode(value, ret_record);
}

bool description_next_placement(struct reader *items, struct placement *ret_placement)
{
    struct slice value;
    return next_value(items, DESCRIPTION_PLACEMENT, &value) &&
           placement_decode(value, ret_placement);
}

bool description_find_machine(struct slice description, const char *name,
                              struct machine_record *ret_record)
{
    for (struct reader items = reader_of(description);
         description_next_machine(&items, ret_record);) {
        if (strcmp(ret_record->name, name) == 0) {
            return true;
        }
    }
    *ret_record = (struct machine_record){0};
    return false;
}

bool description_find_placement(struct slice description, struct placement *member)
{
    struct placement found;
    for (struct reader items = reader_of(description);
         description_next_placement(&items, &found);) {
        if (found.shard == member->shard && found.id == member->id &&
            found.cluster_id == member->cluster_id && strcmp(found.address, member->address) == 0) {
            *member = found;
            return true;
        }
    }
    return false;
}
