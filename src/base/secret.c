#include "base/secret.h"

enum { KEY_SIZE_MIN = 60 }; /* The smallest key, one for Ed25519, has 64 characters as base64. */

static bool is_base64(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t byte = text.data[i];
        const bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        if (!is_letter && (byte < '0' || byte > '9') && (byte == 0 || !strchr("+/=\r\n ", byte))) {
            return false;
        }
    }
    return true;
}

bool secret_is_in(struct slice text)
{
    /* "-----BEGIN" as base64, as in a Secret of Kubernetes; and how every key without its PEM lines
     * begins. */
    static const char *const beginnings[] = {"LS0tLS1CRUdJTi", "MI", "MH", "MC"};
    if (slice_contains(text, "-----BEGIN") || slice_contains(text, "PRIVATE KEY")) {
        return true;
    }
    for (size_t i = 0; i < sizeof beginnings / sizeof beginnings[0]; i++) {
        if (text.size >= KEY_SIZE_MIN && slice_has_prefix(text, slice_of_string(beginnings[i]))) {
            return is_base64(text);
        }
    }
    return false;
}

bool secret_is_in_url(struct slice text)
{
    return slice_contains(text, "://") && slice_contains(text, "@");
}

bool secret_is_setting(struct slice name, struct slice value)
{
    static const char *const endings[] = {"auth",   "pass",  "password",   "passphrase",
                                          "secret", "token", "masteruser", "primaryuser"};
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        const size_t size = strlen(endings[i]);
        if (name.size >= size &&
            slice_is_word(slice_of(name.data + name.size - size, size), endings[i])) {
            return true;
        }
    }
    return secret_is_in(value) || secret_is_in_url(value);
}

int secret_shown(struct slice text)
{
    enum { SHOWN_MAX = 200, DASHES_AND_BEGIN = 10 };
    const size_t most = secret_is_in(text) ? DASHES_AND_BEGIN : SHOWN_MAX;
    return (int)(text.size < most ? text.size : most);
}

bool secret_equal(struct slice a, struct slice b)
{
    unsigned difference = a.size != b.size;
    for (size_t i = 0; i < a.size && i < b.size; i++) {
        difference |= a.data[i] ^ b.data[i];
    }
    return difference == 0;
}
