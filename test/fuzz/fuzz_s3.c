/* Reads any bytes as a response of S3 or STS, as its XML, as a config file, as a credential_process
 * and its output, and as the values of HTTPS_PROXY and NO_PROXY. */
#include "base/assert.h"
#include "tools/backup/s3/config_file.h"
#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/xml.h"
#include "tools/connection/proxy.h"
#include "wire/http/http_response.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_response(struct slice input)
{
    struct http_response response = {0};
    struct reader bytes = reader_of(input);
    size_t body_size = 0;
    while (bytes.left > 0 && response.state < RESPONSE_COMPLETE) {
        body_size += http_response_next(&response, &bytes).size;
    }
    CHECK(body_size <= input.size);
    http_response_close(&response);
    (void)http_response_retry_after_s(&response, 0);
    http_response_done(&response);
}

static void read_text(const char *text)
{
    (void)xml_has_whole(text, "Error");
    char *key;
    for (const char *at = text; (key = xml_next(&at, "Key")) != NULL; free(key)) {
        CHECK(strlen(key) < strlen(text));
    }
    struct proxy proxy;
    if (proxy_init(&proxy, text, "")) {
        CHECK(strpbrk(proxy.login, "\r\n") == NULL && proxy_is_for(&proxy, "a.test:443"));
    }
    (void)proxy_is_exception(text, "a.test:443");
    (void)proxy_is_exception(text, "10.0.0.1:443");
    (void)proxy_is_exception(text, "[::1]:443");
}

static void read_credentials(struct slice input, const char *text)
{
    struct buf words = {0};
    for (unsigned mode = 0; mode < 4; mode++) {
        struct s3_config_file file = {.text = input, .is_config = mode < 2, .is_lenient = mode % 2};
        while (s3_config_file_next(&file)) {
            if (file.entry.value.size > 0) {
                CHECK(s3_config_join_lines(file.entry.value, true, &words) > 0);
                CHECK(s3_config_unquoted(buf_slice(&words)).size < input.size);
                buf_clear(&words);
            }
        }
    }
    const size_t count = s3_config_split_command(text, &words);
    CHECK(count <= words.size && words.size <= input.size + 1);
    buf_done(&words);
    struct s3_keys keys;
    if (s3_keys_from_json(input, &keys) == NULL || s3_keys_from_xml(text, &keys) == NULL) {
        CHECK(strpbrk(keys.id, "\r\n") == NULL && keys.expires >= 0);
        s3_keys_done(&keys);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0};
    read_response(slice_of(data, size));
    buf_append(&text, data, size);
    buf_put_u8(&text, 0);
    read_text((const char *)text.data);
    read_credentials(slice_of(data, size), (const char *)text.data);
    buf_done(&text);
    return 0;
}
