#include "redis/state/missing_features.h"

static const struct {
    const char *commands;
    const char *text;
} features[] = {
    {"ft.synadd", "FT.SYNADD. Use FT.SYNUPDATE"},
    {"ft.dictadd ft.dictdel ft.dictdump ft.spellcheck",
     "spell checking and its dictionaries. Use a fuzzy query, such as %word%"},
    {"ft.add ft.safeadd ft.del ft.get ft.mget",
     "the document commands of RediSearch 1. Use HSET, HGETALL and DEL"},
    {"vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
     "vector sets. Use FT.CREATE with a VECTOR field"},
};

const char *missing_feature_of(struct slice command)
{
    for (size_t i = 0; i < sizeof features / sizeof features[0]; i++) {
        if (slice_is_one_of(command, features[i].commands)) {
            return features[i].text;
        }
    }
    return NULL;
}
