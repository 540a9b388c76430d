/* Calls the features' hooks for the server. */
#include "feature_list.h"
#include "server/feature.h"
#include "store/commands/command_table.h"

#define ADDRESS(name) &name##_feature,
static const struct feature *const features[] = {FEATURES(ADDRESS)};

enum { COMMAND_TABLES_MAX = 32 };

void features_index_commands(struct redis_index *index)
{
    const struct command_rows *tables[COMMAND_TABLES_MAX + 1] = {};
    size_t count = 0;
    FOR_EACH_FEATURE (i) {
        for (size_t n = 0; features[i]->commands != NULL && features[i]->commands[n] != NULL; n++) {
            CHECK(count < COMMAND_TABLES_MAX);
            tables[count++] = features[i]->commands[n];
        }
    }
    redis_index_init(index, tables);
}

size_t features_list_redis_hooks(const struct redis_hooks *ret_sets[FEATURES_MAX])
{
    size_t count = 0;
    FOR_EACH_FEATURE (i) {
        if (features[i]->redis_hooks != NULL) {
            ret_sets[count++] = features[i]->redis_hooks;
        }
    }
    return count;
}
