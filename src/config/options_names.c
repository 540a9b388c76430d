/* Finds the option that a mistyped name probably means. */
#include "config/options.h"

#include "base/edit_distance.h"

const struct option *option_nearest(struct slice name, unsigned owners, option_filter_fn filter)
{
    const struct option *nearest = NULL;
    size_t nearest_distance = name.size / 4 + 1;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option *option = &option_table[i];
        const struct slice other = slice_of_string(option->name);
        if ((option->owners & owners) == 0 || (filter != NULL && !filter(option))) {
            continue;
        }
        /* --election-timeout is close to --election-timeout-min. */
        const bool begins_alike = name.size >= 4 && slice_has_prefix(other, name);
        const size_t distance = begins_alike ? 1 : edit_distance(name, other);
        if (distance < nearest_distance || (distance == nearest_distance && nearest == NULL)) {
            nearest = option;
            nearest_distance = distance;
        }
    }
    return nearest;
}
