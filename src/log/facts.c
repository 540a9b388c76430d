#include "log/facts.h"

#include "base/hash.h"
#include "kvapp/err.h"

enum { VERSION = 1, CHECKSUM_SIZE = sizeof(uint64_t) };

void facts_encode(const struct facts *facts, struct buf *out)
{
    const size_t begin = out->size + CHECKSUM_SIZE;
    buf_put_u64(out, 0);
    buf_put_u32(out, VERSION);
    buf_put_u64(out, facts->state_size);
    buf_put_u64(out, facts->state_max);
    buf_put_u64(out, facts->index_memory);
    buf_put_u32(out, (uint32_t)(facts->share_size >> 20));
    buf_put_sized(out, facts->revoked);
    put_u64(out->data + begin - CHECKSUM_SIZE, hash_bytes(out->data + begin, out->size - begin));
}

int facts_decode(struct slice file, struct facts *ret_facts)
{
    struct reader reader = reader_of(file);
    struct facts facts;
    const uint64_t checksum = reader_u64(&reader);
    const uint32_t version = reader_u32(&reader);
    facts.state_size = reader_u64(&reader);
    facts.state_max = reader_u64(&reader);
    facts.index_memory = reader_u64(&reader);
    facts.share_size = (uint64_t)reader_u32(&reader) << 20;
    facts.revoked = reader_sized(&reader);
    if (reader.failed || facts.revoked.size % KEY_HASH_SIZE != 0 ||
        checksum !=
            hash_bytes(file.data + CHECKSUM_SIZE, file.size - reader.left - CHECKSUM_SIZE)) {
        return KV_ERR_DAMAGED;
    }
    if (version != VERSION) {
        return KV_ERR_VERSION;
    }
    *ret_facts = facts;
    return 0;
}
