/* Parses any bytes as the URL of a migration's source. */
#include "base/bytes.h"
#include "tools/migrate/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0};
    struct source_url url;
    buf_append(&text, data, size);
    buf_put_u8(&text, 0);
    if (source_url_parse((const char *)text.data, &url) == NULL) {
        CHECK(strchr(url.shown, '@') == NULL);
    }
    buf_done(&text);
    return 0;
}
