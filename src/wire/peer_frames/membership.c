#include "wire/peer_frames/membership.h"

#include "base/assert.h"
#include "base/hash.h"
#include "kvapp/err.h"
#include "wire/peer_frames/peer.h"

enum membership_version { VERSION_WITHOUT_LEVEL = 1, VERSION_WITH_LEVEL = 2 };

enum membership_flags { FLAG_JOINT = 1 << 0 };

STATIC_CHECK((int)RAFT_ADDRESS_SIZE == (int)ADDRESS_SIZE_MAX, "addresses are addresses");
STATIC_CHECK((int)RAFT_MEMBERS_MAX == (int)MEMBERS_MAX, "members are members");

int membership_address_decode(struct slice bytes, char ret_address[RAFT_ADDRESS_SIZE])
{
    if (bytes.size == 0 || bytes.size >= RAFT_ADDRESS_SIZE ||
        memchr(bytes.data, '\0', bytes.size) != NULL) {
        return KV_ERR_MALFORMED;
    }
    char address[ADDRESS_SIZE_MAX] = "";
    char same[ADDRESS_SIZE_MAX];
    memcpy(address, bytes.data, bytes.size);
    if (address_add_port(address, 0, same) != 0) {
        return KV_ERR_MALFORMED;
    }
    memcpy(ret_address, address, sizeof address);
    return 0;
}

void membership_address_field(struct codec *codec, char address[RAFT_ADDRESS_SIZE])
{
    struct slice bytes = slice_of_string(address);
    codec_sized(codec, &bytes);
    if (codec->out == NULL && bytes.size > 0) {
        codec_require(codec, membership_address_decode(bytes, address) == 0);
    }
}

static void member_fields(struct codec *codec, uint32_t level, struct raft_member *member)
{
    bool is_new_server = member->child != 0;
    bool *const flags[] = {&member->voter, &member->voter_old, &member->keep_learner,
                           level >= LEVEL_ROLES ? &member->witness : NULL,
                           level >= LEVEL_SHARDS ? &is_new_server : NULL};
    codec_u64(codec, &member->id);
    codec_u64(codec, &member->incarnation);
    codec_many_flags(codec, flags, sizeof flags / sizeof flags[0]);
    membership_address_field(codec, member->address);
    codec_require(codec, member->address[0] != '\0');
    if (is_new_server) {
        codec_u8(codec, &member->child);
        codec_require(codec, member->child != 0 && member->child < SHARDS_MAX);
    }
}

void membership_encode(const struct raft_membership *membership, struct buf *out)
{
    buf_put_u8(out, membership->level == 0 ? VERSION_WITHOUT_LEVEL : VERSION_WITH_LEVEL);
    buf_put_u8(out, membership->joint ? FLAG_JOINT : 0);
    buf_put_u16(out, (uint16_t)membership->count);
    if (membership->level != 0) {
        buf_put_u32(out, membership->level);
    }
    struct codec codec = codec_encoder(out);
    for (size_t i = 0; i < membership->count; i++) {
        struct raft_member member = membership->members[i];
        member_fields(&codec, membership->level, &member);
    }
}

void membership_of_list(const struct address_list *members, struct raft_membership *ret_membership)
{
    *ret_membership = (struct raft_membership){.count = members->count};
    for (size_t i = 0; i < members->count; i++) {
        size_t at = 0;
        for (size_t other = 0; other < members->count; other++) {
            at += members->at[other].id < members->at[i].id;
        }
        struct raft_member *member = &ret_membership->members[at];
        member->id = members->at[i].id;
        member->voter = true;
        memcpy(member->address, members->at[i].address, sizeof member->address);
    }
}

uint64_t membership_hash(const struct raft_membership *membership)
{
    uint64_t hash = 0;
    for (size_t i = 0; i < membership->count; i++) {
        const struct raft_member *member = &membership->members[i];
        hash ^= hash_bytes_seeded(member->address, strlen(member->address), member->id);
    }
    return hash;
}

int membership_decode(struct slice payload, struct raft_membership *ret_membership)
{
    struct reader reader = reader_of(payload);
    uint8_t version = reader_u8(&reader);
    uint8_t flags = reader_u8(&reader);
    uint16_t count = reader_u16(&reader);
    bool has_level = version == VERSION_WITH_LEVEL;
    if (!reader.failed && version != VERSION_WITHOUT_LEVEL && !has_level) {
        return KV_ERR_VERSION;
    }
    uint32_t level = has_level ? reader_u32(&reader) : 0;
    if (!reader.failed && level > LEVEL_NEWEST) {
        return KV_ERR_VERSION;
    }
    if (reader.failed || (flags & ~FLAG_JOINT) != 0 || count > RAFT_MEMBERS_MAX ||
        has_level != (level != 0)) {
        return KV_ERR_MALFORMED;
    }
    struct raft_membership membership = {
        .count = count, .joint = (flags & FLAG_JOINT) != 0, .level = level};
    struct codec codec = {.in = reader};
    uint64_t id = 0;
    for (size_t i = 0; i < count; i++) {
        member_fields(&codec, level, &membership.members[i]);
        codec_require(&codec, membership.members[i].id > id);
        id = membership.members[i].id;
    }
    if (!reader_finished(&codec.in)) {
        return KV_ERR_MALFORMED;
    }
    *ret_membership = membership;
    return 0;
}

void membership_field(struct codec *codec, struct raft_membership *membership)
{
    if (codec->out == NULL) {
        codec_require(codec, membership_decode(reader_sized(&codec->in), membership) == 0);
        return;
    }
    struct buf encoded = {0};
    membership_encode(membership, &encoded);
    buf_put_sized(codec->out, buf_slice(&encoded));
    buf_done(&encoded);
}
