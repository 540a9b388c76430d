/* Reads any bytes as a time. What is accepted can be printed, and then means the same again. */
#include "base/assert.h"
#include "base/fixed_text.h"
#include "tools/common/time_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint64_t now_ms = 1798466700000;
    const uint64_t year_10000_ms = 253402300800000;
    char text[1024];
    char error[256];
    uint64_t ms = 0;
    uint64_t again_ms = 0;
    text_copy(text, sizeof text, slice_of(data, size));
    if (time_text_parse(text, now_ms, &ms, error, sizeof error) && ms < year_10000_ms) {
        CHECK(time_text_parse(time_text_utc(ms).text, now_ms, &again_ms, error, sizeof error));
        CHECK(again_ms == ms);
    }
    return 0;
}
