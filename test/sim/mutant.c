/* Activates the deliberate bug of src/base/mutation.h whose number is in $TEST_MUTATION. */
#include <stdlib.h>

#include "base/mutation.h"

enum mutation mutation_active;

__attribute__((constructor)) static void activate_mutation(void)
{
    const char *number = getenv("TEST_MUTATION");
    if (number != NULL) {
        mutation_active = (enum mutation)strtol(number, NULL, 10);
    }
}
