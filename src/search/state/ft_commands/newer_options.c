/* The values of other options are skipped, because a prefix or a stop word may be any word. */
#include "search/state/ft_commands/newer_options.h"

#include "base/number.h"

static void skip_list(struct reader *arguments)
{
    double count = 0;
    (void)number_parse_double(reader_sized(arguments), &count);
    for (size_t i = 0; (double)i < count && !arguments->failed; i++) {
        (void)reader_sized(arguments);
    }
}

bool create_has_newer_option(struct reader arguments)
{
    (void)reader_sized(&arguments);
    for (struct slice word = reader_sized(&arguments);
         !arguments.failed && !slice_is_word(word, "schema"); word = reader_sized(&arguments)) {
        if (slice_is_one_of(word, "prefix stopwords")) {
            skip_list(&arguments);
        } else if (slice_is_one_of(word, "filter language_field score_field payload_field")) {
            (void)reader_sized(&arguments);
        } else if (slice_is_word(word, "language") &&
                   slice_is_word(reader_sized(&arguments), "chinese")) {
            return true;
        }
    }
    return false;
}
