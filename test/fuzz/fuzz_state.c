/* The state machine with tiny limits, given generated commands: see state/README.md. */
#include "state/state.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerInitialize(int *argc, char ***argv);

/* Changes two defaults of libFuzzer. Its entropic schedule takes most of the time with this much
 * coverage, and short inputs only reach small states. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    enum { ADDED = 2 };
    static char entropic[] = "-entropic=0";
    static char length[] = "-len_control=0";
    static char **words;
    words = memory_new((size_t)*argc + ADDED + 1, sizeof *words);
    words[0] = (*argv)[0];
    words[1] = entropic;
    words[2] = length;
    memcpy(&words[1 + ADDED], *argv + 1, (size_t)(*argc - 1) * sizeof *words);
    *argc += ADDED;
    *argv = words;
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const bool traces = getenv("KVAPP_TRACE") != NULL;
    if (traces) {
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
    }
    run_steps(slice_of(data, size), NULL, traces);
    return 0;
}
