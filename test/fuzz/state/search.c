/* Random requests rarely make a valid definition, or a query that fits it. This step does, and
 * leaves its indexes to the other steps. */
#include "state.h"

#include "store/commands/call.h"
#include "store/encoding/reply_value.h"

static const char *const preparations[][2] = {
    {"ft.create ft._createifnx",
     "index [ON JSON] [SKIPINITIALSCAN] [FILTER filter] "
     "SCHEMA identifier AS A TAG identifier AS B NUMERIC identifier AS C TEXT"},
    {"hset", "key {field value}..."},
    {"json.set", "key $ document"},
};

static const char *const uses[][2] = {
    {"ft.search", "index query [WITHSCORES] [HIGHLIGHT] [SORTBY field] DIALECT dialect"},
    {"ft.aggregate", "index query LOAD * [APPLY expression AS D] [GROUPBY count property...]"},
    {"ft.aggregate", "index * [LOAD *] WITHCURSOR COUNT count"},
    {"ft.profile", "index {SEARCH | AGGREGATE} [LIMITED] QUERY query"},
    {"ft.explain ft.explaincli", "index query"},
    {"ft.tagvals", "index A"},
    {"ft.alter ft._alterifnx", "index SCHEMA ADD identifier {TAG | TEXT | GEO}"},
    {"ft.aliasadd ft.aliasupdate", "alias index"},
    {"ft.synupdate", "index group [SKIPINITIALSCAN] term..."},
    {"ft._synreplace", "index [{group term}...]"},
    {"ft.drop ft.dropindex ft.aliasdel ft.info ft.syndump", "index"},
};

/* Returns the last value of a reply, which is the cursor after WITHCURSOR; or 0. */
static int64_t last_integer(const struct reply *reply)
{
    struct reader values = reader_of(reply->data);
    int64_t last = 0;
    for (struct reply_value value; reply_value_next(&values, &value);) {
        last = value.kind == VALUE_INTEGER ? value.integer : 0;
    }
    return last;
}

/* Submits one of the named commands, and returns last_integer. */
static int64_t submit_line(struct run *run, const char *names, const char *syntax)
{
    struct buf name = {0};
    struct batch batch = {0};
    int64_t last = 0;
    generate_one_of(&run->generator, names, &name);
    batch_add_row(run, &batch, command_row_named(buf_slice(&name)), syntax);
    if (batch.count == 1) {
        const struct command command = batch_unwrap(&batch);
        const struct reply reply = submit(run, &command);
        last = last_integer(&reply);
        batch_render(run, &batch, &command, &reply);
    }
    batch_done(&batch);
    buf_done(&name);
    return last;
}

void step_search(struct run *run)
{
    struct generator *generator = &run->generator;
    for (size_t i = 0; i < sizeof preparations / sizeof preparations[0]; i++) {
        (void)submit_line(run, preparations[i][0], preparations[i][1]);
    }
    for (size_t left = generate_below(generator, 12); left > 0; left--) {
        const char *const *line = uses[generate_below(generator, sizeof uses / sizeof uses[0])];
        generator->cursor = submit_line(run, line[0], line[1]);
        while (generator->cursor != 0) {
            generator->cursor = submit_line(run, "ft.cursor", "{READ | DEL} index cursor");
        }
    }
}
