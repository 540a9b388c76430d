#include "front/etcd/auth/token.h"

#include <openssl/crypto.h>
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
    uint8_t signed_bytes[16 + AUTH_NAME_SIZE_MAX];
    uint8_t signature[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    CHECK(claim->name.size > 0 && claim->name.size <= AUTH_NAME_SIZE_MAX);
    put_u64(signed_bytes, claim->facts.enabled);
    put_u64(signed_bytes + 8, claim->stamp);
    memcpy(signed_bytes + 16, claim->name.data, claim->name.size);
    CHECK(HMAC(EVP_sha256(), claim->facts.secret.data, (int)claim->facts.secret.size, signed_bytes,
               16 + claim->name.size, signature, &size) != NULL);
    put_digits(claim->name, out);
    buf_put_u8(out, '.');
    put_digits(slice_of(signature, size), out);
}

bool token_read_name(struct slice token, char room[AUTH_NAME_SIZE_MAX + 1], struct slice *ret_name)
{
    size_t size = 0;
    for (; 2 * size + 1 < token.size && token.data[2 * size] != '.'; size++) {
        const char *high = strchr(digits, token.data[2 * size]);
        const char *low = strchr(digits, token.data[2 * size + 1]);
        if (high == NULL || *high == '\0' || low == NULL || *low == '\0' ||
            size == AUTH_NAME_SIZE_MAX) {
            return false;
        }
        room[size] = (char)((high - digits) << 4 | (low - digits));
    }
    room[size] = '\0';
    *ret_name = slice_of(room, size);
    return size > 0;
}

bool token_is_same(struct slice a, struct slice b)
{
    return a.size == b.size && CRYPTO_memcmp(a.data, b.data, a.size) == 0;
}

bool token_is_valid(struct slice token, const struct token_claim *claim)
{
    if (claim->facts.secret.size == 0) {
        return false;
    }
    struct buf expected = {0};
    token_put(claim, &expected);
    const bool is_valid = token_is_same(token, buf_slice(&expected));
    buf_done(&expected);
    return is_valid;
}
