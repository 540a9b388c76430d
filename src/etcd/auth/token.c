#include "etcd/auth/token.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/secret.h"
#include "etcd/etcd_front.h"
#include "server/connections/front.h"

#include <openssl/hmac.h>

static const char digits[] = "0123456789abcdef";

static void put_digits(struct slice bytes, struct buf *out)
{
    for (size_t i = 0; i < bytes.size; i++) {
        buf_put_u8(out, (uint8_t)digits[bytes.data[i] >> 4]);
        buf_put_u8(out, (uint8_t)digits[bytes.data[i] & 15]);
    }
}

void token_put(const struct token_claim *claim, struct buf *out)
{
    uint8_t signed_bytes[24 + AUTH_NAME_SIZE_MAX];
    uint8_t signature[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    CHECK(claim->name.size > 0 && claim->name.size <= AUTH_NAME_SIZE_MAX);
    const bool has_time = claim->issued_ms != 0;
    uint8_t *time = signed_bytes + 16 + claim->name.size;
    /* The top bit keeps the time from being taken for the end of another user's name. */
    put_u64(signed_bytes, claim->facts.enabled | (uint64_t)has_time << 63);
    put_u64(signed_bytes + 8, claim->stamp);
    memcpy(signed_bytes + 16, claim->name.data, claim->name.size);
    put_u64(time, claim->issued_ms);
    CHECK(HMAC(EVP_sha256(), claim->facts.secret.data, (int)claim->facts.secret.size, signed_bytes,
               (has_time ? 24 : 16) + claim->name.size, signature, &size) != NULL);
    put_digits(claim->name, out);
    buf_put_u8(out, '.');
    if (has_time) {
        put_digits(slice_of(time, sizeof(uint64_t)), out);
        buf_put_u8(out, '.');
    }
    put_digits(slice_of(signature, size), out);
}

/* Decodes the digits up to the next dot, and removes both from *text. Returns the number of bytes,
 * or 0 if the text is malformed. */
static size_t take_digits(struct slice *text, uint8_t *to, size_t size_max)
{
    size_t size = 0;
    for (; 2 * size + 1 < text->size && text->data[2 * size] != '.'; size++) {
        const char *high = strchr(digits, text->data[2 * size]);
        const char *low = strchr(digits, text->data[2 * size + 1]);
        if (high == NULL || *high == '\0' || low == NULL || *low == '\0' || size == size_max) {
            return 0;
        }
        to[size] = (uint8_t)((high - digits) << 4 | (low - digits));
    }
    if (2 * size + 1 >= text->size) {
        return 0;
    }
    *text = slice_of(text->data + 2 * size + 1, text->size - 2 * size - 1);
    return size;
}

bool token_read_name(struct slice token, char room[AUTH_NAME_SIZE_MAX + 1], struct slice *ret_name)
{
    const size_t size = take_digits(&token, (uint8_t *)room, AUTH_NAME_SIZE_MAX);
    room[size] = '\0';
    *ret_name = slice_of(room, size);
    return size > 0;
}

uint64_t token_read_time(struct slice token)
{
    uint8_t name[AUTH_NAME_SIZE_MAX];
    uint8_t time[sizeof(uint64_t)] = {0};
    const bool has_time = take_digits(&token, name, sizeof name) > 0 &&
                          take_digits(&token, time, sizeof time) == sizeof time;
    return has_time ? get_u64(time) : 0;
}

bool token_is_valid(struct slice token, const struct token_claim *claim)
{
    if (claim->facts.secret.size == 0) {
        return false;
    }
    struct buf expected = {0};
    token_put(claim, &expected);
    const bool is_valid = secret_equal(token, buf_slice(&expected));
    buf_done(&expected);
    return is_valid;
}

/* ---- expiry ---- */

enum { SETS = 2048, WAYS = 8 };

/* The hash of a token selects a set, in which it replaces the least recently used one. */
struct token_uses {
    struct token_slot {
        uint64_t hash;
        uint64_t expires_ms; /* on the monotonic clock */
    } sets[SETS][WAYS];
};

/* A follower counts the cluster time from its newest entry. After a restart in an idle cluster,
 * that time lags by the age of the entry, which must neither shorten nor extend a token's life. */
uint64_t token_time_ms(struct front *front)
{
    const uint64_t cluster_ms = view_time_ms(front->node);
    const uint64_t wall_ms = io_wall_ms(front->io);
    return cluster_ms > wall_ms ? cluster_ms : wall_ms;
}

static struct token_slot *slot_for(struct etcd_front *etcd, uint64_t hash)
{
    if (etcd->token_uses == NULL) {
        etcd->token_uses = memory_new(1, sizeof *etcd->token_uses);
    }
    struct token_slot *set = etcd->token_uses->sets[hash % SETS];
    struct token_slot *oldest = set;
    for (struct token_slot *slot = set; slot < set + WAYS; slot++) {
        if (slot->hash == hash) {
            return slot;
        }
        oldest = slot->expires_ms < oldest->expires_ms ? slot : oldest;
    }
    return oldest;
}

bool token_use(struct front *front, struct slice token, uint64_t issued_ms)
{
    const uint64_t ttl_ms = front->options->etcd_token_ttl_ms;
    if (ttl_ms == 0) {
        return true;
    }
    const uint64_t now_ms = front_now_ms(front);
    const uint64_t hash = hash_bytes(token.data, token.size);
    struct token_slot *slot = slot_for(front->etcd, hash);
    const bool is_new = token_time_ms(front) < issued_ms + ttl_ms;
    const bool is_fresh = is_new || (slot->hash == hash && now_ms < slot->expires_ms);
    if (is_fresh) {
        *slot = (struct token_slot){.hash = hash, .expires_ms = now_ms + ttl_ms};
    }
    return is_fresh;
}
