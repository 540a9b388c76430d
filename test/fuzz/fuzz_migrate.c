/* Decodes any bytes as what `kvapp migrate` gets from outside: replies, INFO and a source's URL. */
#include "app/migrate/response.h"
#include "app/migrate/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A value is incomplete without its last byte, and an array has the elements that it announces. */
static void decode(struct slice bytes)
{
    struct response value;
    for (struct slice begin = bytes; response_decode(&bytes, &value) == 0; begin = bytes) {
        struct slice cut = slice_of(begin.data, begin.size - bytes.size - 1);
        struct response unused;
        const int err = response_decode(&cut, &unused);
        CHECK(err == KV_ERR_INCOMPLETE);
        (void)response_field(value, "link");
        (void)response_info_number(value.text, "offset");
        int64_t count = 0;
        while (response_next(&value).type != 0) {
            count++;
        }
        CHECK(value.type != '*' || value.number < 0 || value.number == count);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0};
    struct source_url url;
    decode(slice_of(data, size));
    buf_append(&text, data, size);
    buf_put_u8(&text, 0);
    if (source_url_parse((const char *)text.data, &url) == NULL) {
        CHECK(strchr(url.shown, '@') == NULL);
    }
    buf_done(&text);
    return 0;
}
