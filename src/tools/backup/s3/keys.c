#include "tools/backup/s3/keys.h"

#include "base/memory.h"
#include "base/text_encoding.h"
#include "tools/backup/s3/xml.h"
#include "tools/common/time_text.h"

#include <jansson.h>
#include <stdlib.h>

enum { ID, SECRET, TOKEN, EXPIRATION, FIELDS };

/* Both formats use these names. */
static const char *const names[FIELDS] = {"AccessKeyId", "SecretAccessKey", "SessionToken",
                                          "Expiration"};

/* An empty field counts as missing. */
static const char *from_fields(const char *fields[FIELDS], struct s3_keys *ret_keys)
{
    for (size_t i = 0; i < FIELDS; i++) {
        fields[i] = fields[i] != NULL && fields[i][0] == '\0' ? NULL : fields[i];
    }
    if (fields[ID] == NULL || fields[SECRET] == NULL) {
        return "lacks AccessKeyId or SecretAccessKey";
    }
    if (!s3_fits_header(fields[ID]) || !s3_fits_header(fields[TOKEN])) {
        return "has a line break or another invalid character in AccessKeyId or SessionToken";
    }
    uint64_t expires_ms = 0; /* An expiry of 0 seconds means never. */
    if (fields[EXPIRATION] != NULL &&
        (!time_text_parse_iso(fields[EXPIRATION], &expires_ms) || expires_ms < 1000)) {
        return "has an invalid Expiration (expected a time such as 2030-01-31T12:00:00Z)";
    }
    *ret_keys = s3_keys_of(fields[ID], fields[SECRET], fields[TOKEN]);
    ret_keys->expires = (time_t)(expires_ms / 1000);
    return NULL;
}

static const char *from_object(const json_t *object, struct s3_keys *ret_keys)
{
    if (!json_is_object(object)) {
        return "is not a JSON object";
    }
    if (json_integer_value(json_object_get(object, "Version")) != 1) {
        return "lacks \"Version\": 1";
    }
    const char *fields[FIELDS];
    for (size_t i = 0; i < FIELDS; i++) {
        const json_t *value = json_object_get(object, names[i]);
        if (value != NULL && !json_is_null(value) && !json_is_string(value)) {
            return "has a key or an Expiration that is not a string";
        }
        fields[i] = json_string_value(value);
    }
    return from_fields(fields, ret_keys);
}

const char *s3_keys_from_json(struct slice text, struct s3_keys *ret_keys)
{
    struct buf decoded = {0};
    const bool is_text = text.size > 0 && text_decode(text, &decoded) == NULL;
    json_t *object = is_text ? json_loadb((const char *)decoded.data, decoded.size, 0, NULL) : NULL;
    const char *mistake = from_object(object, ret_keys);
    json_decref(object);
    buf_done(&decoded);
    return mistake;
}

const char *s3_keys_from_xml(const char *text, struct s3_keys *ret_keys)
{
    char *owned[FIELDS];
    const char *fields[FIELDS];
    for (size_t i = 0; i < FIELDS; i++) {
        const char *at = text;
        owned[i] = xml_next(&at, names[i]);
        fields[i] = owned[i];
    }
    const char *mistake = from_fields(fields, ret_keys);
    for (size_t i = 0; i < FIELDS; i++) {
        free(owned[i]);
    }
    return mistake;
}

struct s3_keys s3_keys_of(const char *id, const char *secret, const char *token)
{
    return (struct s3_keys){
        .id = memory_copy_string(id),
        .secret = memory_copy_string(secret),
        .token = token == NULL ? NULL : memory_copy_string(token),
    };
}

void s3_keys_done(struct s3_keys *keys)
{
    free(keys->id);
    free(keys->secret);
    free(keys->token);
    *keys = (struct s3_keys){0};
}

bool s3_fits_header(const char *text)
{
    while (text != NULL && *text >= ' ' && *text <= '~') {
        text++;
    }
    return text == NULL || *text == '\0';
}
