/* The state machine with tiny limits, given generated commands: see state/README.md. */
#include "state/state.h"

#include <stdio.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const bool traces = getenv("KVAPP_TRACE") != NULL;
    if (traces) {
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
    }
    run_steps(slice_of(data, size), NULL, traces);
    return 0;
}
