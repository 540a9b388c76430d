/* Functions on Unix timestamps, in UTC. An invalid time gives null. The calendar is computed here,
 * because even gmtime_r depends on the server's time zone, which may have leap seconds. */
#include "search/state/aggregate/functions.h"

#include <math.h>
#include <time.h>

enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400, TIME_TEXT_SIZE = 1024, WORK_TIME_BYTE = 200 };
enum {
    START_OF_MINUTE,
    START_OF_HOUR,
    START_OF_DAY,
    START_OF_MONTH,
    DAY_OF_WEEK,
    DAY_OF_MONTH,
    DAY_OF_YEAR,
    MONTH_OF_YEAR,
    YEAR
};

static int64_t divide_down(int64_t number, int64_t divisor)
{
    return number / divisor - (number % divisor < 0);
}

/* Returns the days from 1970 to the first day of a month, of which January is 0. */
static int64_t days_before(int64_t year, int month)
{
    static const int days[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
    enum { LEAP_DAYS_BEFORE_1970 = 477 };
    const int64_t last = month < 2 ? year - 1 : year;
    const int64_t leap_days =
        divide_down(last, 4) - divide_down(last, 100) + divide_down(last, 400);
    return (year - 1970) * 365 + leap_days - LEAP_DAYS_BEFORE_1970 + days[month];
}

static struct tm calendar_of(int64_t seconds)
{
    enum { DAYS_OF_400_YEARS = 146097, THURSDAY = 4 };
    const int64_t day = divide_down(seconds, DAY_S);
    const int second = (int)(seconds - day * DAY_S);
    int64_t year = 1971 + divide_down(day * 400, DAYS_OF_400_YEARS);
    while (days_before(year, 0) > day) {
        year--;
    }
    int month = 11;
    while (month > 0 && days_before(year, month) > day) {
        month--;
    }
    return (struct tm){
        .tm_year = (int)(year - 1900),
        .tm_mon = month,
        .tm_mday = (int)(day - days_before(year, month)) + 1,
        .tm_yday = (int)(day - days_before(year, 0)),
        .tm_wday = (int)((day % 7 + 7 + THURSDAY) % 7),
        .tm_hour = second / HOUR_S,
        .tm_min = second % HOUR_S / MINUTE_S,
        .tm_sec = second % MINUTE_S,
        .tm_zone = "GMT",
    };
}

static bool to_seconds(const struct datum *datum, int64_t *ret_seconds)
{
    double number;
    if (!datum_to_number(datum, &number) || !(fabs(number) < 0x1p53)) {
        return false;
    }
    *ret_seconds = (int64_t)number;
    return true;
}

static bool compute_part(struct function_call *call)
{
    int64_t seconds;
    if (!to_seconds(&call->arguments[0], &seconds) || seconds < 0) {
        return true;
    }
    const struct tm calendar = calendar_of(seconds);
    const int64_t parts[] = {
        [START_OF_MINUTE] = seconds - seconds % MINUTE_S,
        [START_OF_HOUR] = seconds - seconds % HOUR_S,
        [START_OF_DAY] = seconds - seconds % DAY_S,
        [START_OF_MONTH] = (seconds / DAY_S - calendar.tm_mday + 1) * DAY_S,
        [DAY_OF_WEEK] = calendar.tm_wday,
        [DAY_OF_MONTH] = calendar.tm_mday,
        [DAY_OF_YEAR] = calendar.tm_yday,
        [MONTH_OF_YEAR] = calendar.tm_mon,
        [YEAR] = calendar.tm_year + 1900,
    };
    call->result = datum_number((double)parts[call->variant]);
    return true;
}

static bool to_c_string(struct slice text, char ret_string[TIME_TEXT_SIZE])
{
    if (text.size >= TIME_TEXT_SIZE) {
        return false;
    }
    *datum_copy_bytes((uint8_t *)ret_string, text) = '\0';
    return true;
}

/* Replaces %s, which strftime would compute in the server's time zone. */
static bool prepare_format(struct slice format, int64_t seconds, char ret_format[TIME_TEXT_SIZE])
{
    struct buf prepared = {0};
    for (struct reader rest = reader_of(format); rest.left > 0 && prepared.size < TIME_TEXT_SIZE;) {
        const struct slice item = reader_bytes(&rest, *rest.at == '%' && rest.left > 1 ? 2 : 1);
        if (slice_equal_string(item, "%s")) {
            number_format(seconds, &prepared);
        } else {
            buf_append_slice(&prepared, item);
        }
    }
    const bool fits = to_c_string(buf_slice(&prepared), ret_format);
    buf_done(&prepared);
    return fits;
}

static bool compute_formatted(struct function_call *call)
{
    char format[TIME_TEXT_SIZE] = "%FT%TZ";
    int64_t seconds;
    if (!to_seconds(&call->arguments[0], &seconds) ||
        (call->count == 2 && !prepare_format(call->arguments[1].bytes, seconds, format))) {
        return true;
    }
    const struct tm calendar = calendar_of(seconds);
    char text[TIME_TEXT_SIZE];
    const size_t size = strftime(text, sizeof text, format, &calendar);
    if (size > 0) {
        void *copy = evaluation_allocate(call->evaluation, size);
        if (copy == NULL) {
            return false;
        }
        call->result = datum_string(slice_of(memcpy(copy, text, size), size));
    }
    return call->evaluation->on_cost(call->evaluation, WORK_TIME_BYTE * strlen(format), 0);
}

static bool compute_parsed(struct function_call *call)
{
    char text[TIME_TEXT_SIZE];
    char format[TIME_TEXT_SIZE];
    if (!to_c_string(call->arguments[0].bytes, text) ||
        !to_c_string(call->arguments[1].bytes, format)) {
        return true;
    }
    struct tm calendar = {0};
    if (strptime(text, format, &calendar) != NULL && calendar.tm_mon >= 0 && calendar.tm_mon < 12) {
        const int64_t day =
            days_before((int64_t)calendar.tm_year + 1900, calendar.tm_mon) + calendar.tm_mday - 1;
        const int second = calendar.tm_hour * HOUR_S + calendar.tm_min * MINUTE_S + calendar.tm_sec;
        call->result = datum_number((double)(day * DAY_S + second - calendar.tm_gmtoff));
    }
    return call->evaluation->on_cost(call->evaluation, WORK_TIME_BYTE * strlen(format), 0);
}

const struct formula_function formula_time_functions[] = {
    {"day", 1, 1, compute_part, .variant = START_OF_DAY},
    {"dayofmonth", 1, 1, compute_part, .variant = DAY_OF_MONTH},
    {"dayofweek", 1, 1, compute_part, .variant = DAY_OF_WEEK},
    {"dayofyear", 1, 1, compute_part, .variant = DAY_OF_YEAR},
    {"hour", 1, 1, compute_part, .variant = START_OF_HOUR},
    {"minute", 1, 1, compute_part, .variant = START_OF_MINUTE},
    {"month", 1, 1, compute_part, .variant = START_OF_MONTH},
    {"monthofyear", 1, 1, compute_part, .variant = MONTH_OF_YEAR},
    {"parsetime", 2, 2, compute_parsed, .strings = ALL_ARE_STRINGS, .is_local = true},
    {"timefmt", 1, 2, compute_formatted, .strings = SECOND_IS_STRING, .is_local = true},
    {"year", 1, 1, compute_part, .variant = YEAR},
    {0},
};
