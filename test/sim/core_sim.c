/* `kvapp sim` for servers without any feature. It takes the same command line, including "sim". */
#include "base/memory.h"
#include "sim/cli/sim.h"

#include <stdio.h>
#include <stdlib.h>

static const char *no_environment(void *, const char *)
{
    return NULL;
}

static int run(const struct options *options)
{
    if (options->subcommand == NULL || options->subcommand->owner != OWNER_SIM) {
        (void)fputs("usage: kvapp-core-sim sim [OPTION...]\n", stderr);
        return SIM_USAGE;
    }
    if (options_given(options, OPTION_SHARDS) || options_given(options, OPTION_SPLITS) ||
        options_given(options, OPTION_PRESSURE) || options_given(options, OPTION_WATCH)) {
        (void)fputs("kvapp-core-sim: --shards, --splits, --pressure and --watch need features\n",
                    stderr);
        return SIM_USAGE;
    }
    return sim_main(options, NULL);
}

int main(int argc, char **argv)
{
    const size_t count = argc > 0 ? (size_t)argc - 1 : 0;
    struct slice *words = memory_new(count + 1, sizeof *words);
    for (size_t i = 0; i < count; i++) {
        words[i] = slice_of_string(argv[i + 1]);
    }
    struct options options;
    char error[OPTIONS_ERROR_SIZE];
    int status = SIM_USAGE;
    if (options_parse(words, count, no_environment, NULL, &options, error, sizeof error) != 0) {
        (void)fprintf(stderr, "kvapp-core-sim: %s\n", error);
    } else {
        status = run(&options);
        options_done(&options);
    }
    free(words);
    return status;
}
